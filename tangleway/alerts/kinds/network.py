"""The ledger, the broker and the town."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

NODE_OFFLINE = AlertKind(
    code="node-offline",
    sales=Sales.STOP,
    cause="the node does not answer{place}",
    remedy="{remedy}",
    meaning="The ledger's node is out of reach, so no payment can be made. Alerts that follow from"
    " this are hidden until 30 seconds after it answers again.",
    steps="Check that the node runs, and the network to it. On a site's own ledger, read"
    " `data/logs/node.log`; in a town, call its operator.",
)
NO_NODE = NODE_OFFLINE.worded("the node does not answer", "check that it runs, and the network")
AWAITS_NODE = NODE_OFFLINE.worded(
    "the site is waiting for its node, and sells nothing", "start the node"
)

LOST_PAYMENTS = AlertKind(
    code="ledger-lost-payments",
    sales=Sales.STOP,
    cause="the node's ledger has lost payments that this seller has receipts for",
    remedy="ask the node's operator to restore a newer ledger, or accept the loss",
    meaning="The node was restored from an older copy, so the money of those payments could be"
    " spent again. The seller treats that node as offline.",
    steps="The alert ends when the node has the payments again. If they are lost for good, [accept"
    " that](../operating/town-restore.md#if-payments-are-lost), and restart the seller.",
)

BROKER_OFFLINE = AlertKind(
    code="broker-offline",
    sales=Sales.LIMITED,
    cause="does not answer{place}, so cars find no sellers",
    remedy="check that it runs, and the network",
    meaning="Sellers advertise and report through the MQTT broker. Without it, running sessions go"
    " on, but cars find no sellers, and dashboards see little.",
    steps="Check that the broker runs, and the network to it. If it has a new password, a"
    " network's member joins again with the new invitation, or renews the card. A site without a"
    " network needs the password in `broker.url`, and a restart.",
)
BROKER_REFUSES = BROKER_OFFLINE.worded(
    "refuses the password{place}", "start this again with the new invitation or card"
)
NO_BROKER = BROKER_OFFLINE.worded(
    "the broker does not answer, so cars find no sellers",
    "check that it runs; if it has a new password, join again with the new invitation, or renew"
    " the card",
)
SITES_BROKER_REFUSES = BROKER_OFFLINE.worded(
    BROKER_REFUSES.cause, "correct user and password in broker.url, and restart the site"
)
NO_SITES_BROKER = BROKER_OFFLINE.worded(
    NO_BROKER.cause,
    "check that it runs, or correct address and password in broker.url, and restart the site",
)

AGENT_SILENT = AlertKind(
    code="agent-silent",
    sales=Sales.STOP_THERE,
    cause="is silent",
    remedy="wait if site run still runs; otherwise start it, or check its machine and"
    " network{or_forget}",
    meaning="A program that should run was stopped, or has not reported for 30 seconds. A seller"
    " without telemetry counts as running while it is connected to the broker.",
    steps="If `tangleway site run` still runs, wait: it restarts a frozen program. Otherwise start"
    " it, or a car with `tangleway vehicle FILE`, and check the machine and network. If a town's"
    " seller has left for good, run `tangleway ledger forget . SELLER`.",
)
AGENT_STOPPED = AGENT_SILENT.worded("was stopped", "start it{or_forget}")
SITE_STOPPED = AGENT_SILENT.worded("does not run", "start it with tangleway site run")
CAR_SILENT = AGENT_SILENT.worded("its agent {state}, so the car pays nothing", "run {command}")
RUNNER_FROZEN = AGENT_SILENT.worded("is frozen, so it posts and restarts nothing", "start it again")
AGENT_DIED = AGENT_SILENT.worded("ended unexpectedly", "its runner restarts it if it can")
RUN_SILENT = AGENT_SILENT.worded("does not answer{place}", "check that it runs")

SELLER_UNREACHABLE = AlertKind(
    code="seller-unreachable",
    sales=Sales.STOP_THERE,
    cause="no car can reach {endpoint}",
    remedy="check listen, public_endpoint, router and firewall",
    meaning="The seller runs, but has failed three handshakes in a row at the address that it"
    " advertises.",
    steps="Check the settings `listen` and `public_endpoint`, the router's port forwarding, and the"
    " firewall. After a change of the settings, restart the seller.",
)

VALIDATOR_SILENT = AlertKind(
    code="validator-silent",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="does not sign{danger}",
    remedy="start this validator, or read its log",
    meaning="A validator has not answered the node, or has left a transaction unsigned, for 20"
    " seconds. Payments become final as long as enough others sign.",
)

NO_QUORUM = AlertKind(
    code="no-quorum",
    sales=Sales.STOP,
    cause="too few validators sign, so no payment becomes final",
    remedy="start them",
    meaning="Sellers that wait for final payments cannot sell until enough validators sign.",
    steps="Start the validators that the other alerts name, or read their logs.",
)

LEDGER_WRONG = AlertKind(
    code="ledger-wrong",
    sales=Sales.UNKNOWN,
    cause="balances and holds are {found}, but {minted} were minted",
    remedy="run tangleway ledger verify DIR",
    meaning="The money does not add up, or a validator has signed a different ledger. This is the"
    " only alert that does not end by itself.",
    steps="Audit the ledger with `tangleway ledger verify DIR`. Then clear the alert with"
    " `tangleway ledger forget . --evidence`, or with the key `a` in a dashboard.",
)

CLOCK_WRONG = AlertKind(
    code="clock-wrong",
    sales=Sales.UNKNOWN,
    cause="the node's clock is {difference}",
    remedy="let both machines use a time server",
    meaning="This machine's clock differs from the node's by more than 2 s. Offers and holds expire"
    " by the clock, so a large difference stops sales.",
)

PROGRAM_OUTDATED = AlertKind(
    code="program-outdated",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="the node refuses the programs of {count} of the accounts as too old",
    remedy="ask their owners to upgrade",
    meaning="Programs up to 0.12.0 cannot use a private ledger. The node's log names their"
    " accounts. The alert ends when they are upgraded, or nine minutes after their last try.",
    steps="Ask their owners to upgrade. Until then, you can write `public = true` into `node.toml`"
    " and restart the node, which shows all payments to all members.",
)

DEBTS_OVERDUE = AlertKind(
    code="debts-overdue",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="{amount} are overdue, first a {kind}",
    remedy="see the debts in tangleway status",
    meaning="A refund or a payment has been open for more than a minute. It is retried, and is not"
    " lost.",
    steps="`tangleway status` lists each debt with its obstacle. Remove that, for example by"
    " paying into an empty account, or by starting the other side.",
)

NAME_IN_USE = AlertKind(
    code="name-in-use",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="{reason}",
    remedy="give one of them another name",
    meaning="Another agent uses this seller's name on the broker, so cars may not find this one.",
    steps="Stop the other agent, or give one of them another `name`, and restart it. If it is a"
    " copy of this one, it also needs a key of its own.",
)

LEDGER_BEHIND = AlertKind(
    code="ledger-behind",
    sales=Sales.STOP,
    cause="{reason}",
    remedy="start the validators",
    meaning="The node accepts no payment until its validators confirm that its ledger is the"
    " longest. After a restore, one of them may have a longer one.",
    steps="Start the validators that the alert names, or run the command in the alert.",
)

MACHINE_FAULT = AlertKind(
    code="machine-fault",
    severity=Severity.SOON,
    sales=Sales.UNKNOWN,
    cause="{reason}",
    remedy="check that machine",
    meaning="One of a town's three machines, or its database, has a problem. The town sells as long"
    " as the other two work.",
    steps="Follow the alert's text on the machine that it names, before a second one fails.",
)

SELLERS_NOT_SAVED = AlertKind(
    code="sellers-not-saved",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="it remembers no more than {count:,}",
    remedy="run tangleway ledger forget . --silent",
    meaning="`ledger run` cannot remember a new seller, so it would not miss that one after a"
    " restart.",
    steps="Run `tangleway ledger forget . --silent`, or repair the file that the alert names.",
)
