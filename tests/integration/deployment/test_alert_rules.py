"""Prometheus's own tool checks the shipped alert rules, and the metrics that they read."""

import json
import re
import subprocess

from prometheus_client import CollectorRegistry, generate_latest

from tangleway.runtime.sessions.seller.status import seller_metrics
from tests.documentation.reference.metrics import families, full_name
from tests.support.manual_pages import ROOT

RULES = ROOT / "deployment/prometheus-rules.yml"

# Two cars draw exactly 32 of 32 A at 246 V, and the site has no alert.
HIGH_VOLTAGE = {
    'tangleway_power_watts{instance="high"}': 3 * 32 * 246,
    'tangleway_limit_watts{instance="high"}': 3 * 32 * 230,
}

GROUND_FAULT = 'tangleway_alert{instance="mill",about="2",kind="outlet-fault",severity="urgent"}'
OVERLOAD = 'tangleway_alert{instance="over",about="load",kind="overload",severity="urgent"}'

OTHER_SERIES = {
    'up{job="tangleway",instance="gone"}': 0,
    'up{job="tangleway",instance="full"}': 1,
    'up{job="printer",instance="other"}': 0,
    'tangleway_figures_age_seconds{instance="stuck"}': 300,
    'tangleway_figures_age_seconds{instance="full"}': 0,
    'tangleway_fault{instance="full",about="5",reason="it is wet: dry it"}': 1,
    'tangleway_alert{instance="full",about="5",kind="general",severity="urgent"}': 1,
    OVERLOAD: 1,
    'tangleway_alarms_total{instance="forked"}': 1,
    'tangleway_alarms_total{instance="sound"}': 0,
}

FIRING = {
    "TanglewayDown": ["gone"],
    "TanglewayFrozen": ["stuck"],
    "TanglewayFault": ["full"],
    "TanglewayOverload": ["over"],
    "TanglewayLedgerAlarm": ["forked"],
}


def promtool(server_program, *words, text=None):
    command = [server_program("promtool"), *words]
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_each_prometheus_alert_rule_fires_only_for_its_own_problem(server_program, tmp_path):
    series = OTHER_SERIES | HIGH_VOLTAGE
    firing = [
        {"labels": f'{{alertname="{alert}",instance="{each}"}}', "value": 1}
        for alert, instances in FIRING.items()
        for each in instances
    ]
    query = 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": f"{it}+0x5"} for name, it in series.items()],
        "promql_expr_test": [{"expr": query, "eval_time": "3m", "exp_samples": firing}],
    }
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))

    promtool(server_program, "check", "rules", RULES)
    promtool(server_program, "test", "rules", tmp_path / "test.yml")


def test_ground_fault_is_critical_and_a_restart_resolves_no_alert(server_program, tmp_path):
    values = "1+0x20 stale _ _ _ 1+0x20 stale"  # Every 15 s; the site is back after a minute.
    firing = [
        {"labels": f'{{alertname="{name}",severity="critical"}}', "value": 1}
        for name in ("TanglewayFault", "TanglewayOverload")
    ]
    query = 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
    expected = dict.fromkeys(range(135, 690, 15), firing) | {1_200: []}
    test = {
        "interval": "15s",
        "input_series": [{"series": name, "values": values} for name in (GROUND_FAULT, OVERLOAD)],
        "promql_expr_test": [
            {"expr": query, "eval_time": f"{at_s}s", "exp_samples": samples}
            for at_s, samples in expected.items()
        ],
    }
    file = {"rule_files": [str(RULES)], "evaluation_interval": "15s", "tests": [test]}
    (tmp_path / "test.yml").write_text(json.dumps(file))

    promtool(server_program, "test", "rules", tmp_path / "test.yml")


async def test_the_rules_read_metrics_that_exist():
    served = {full_name(each) for program in (await families()).values() for each in program}

    assert set(re.findall(r"tangleway_\w+", RULES.read_text())) <= served


def test_sites_metrics_pass_the_promtool_lint_and_use_base_units(server_program):
    news = {
        "outlets": {"1": "occupied", "2": "free"},
        "power_w": {"1": 11_000, "2": 0},
        "outlets_wh": {"1": 2_000},
        "site_limit_w": 22_000,
        "building_w": -15_000,
    }

    class Site:
        def collect(self):
            return seller_metrics(news, sales=0, earned=0)

    registry = CollectorRegistry()
    registry.register(Site())
    text = generate_latest(registry).decode()

    promtool(server_program, "check", "metrics", text=text)
    assert {
        "tangleway_limit_watts 22000.0",
        "tangleway_building_watts -15000.0",
        'tangleway_outlet_power_watts{outlet="1"} 11000.0',
        'tangleway_outlet_energy_joules_total{outlet="1"} 7.2e+06',
        'tangleway_outlet_energy_joules_total{outlet="2"} 0.0',
    } <= set(text.splitlines())


def test_unknown_power_has_no_sample():
    def samples(powers_w):
        news = {"power_w": powers_w, "unknown_power": ["2"]}
        metrics = seller_metrics(news, sales=0, earned=0)
        found = (each for metric in metrics for each in metric.samples if "power" in each.name)
        return {each.labels.get("outlet", "site"): each.value for each in found}

    assert samples({"1": 7_000, "2": 0}) == {"site": 7_000, "1": 7_000}
    assert samples({"1": 0, "2": 0}) == {"1": 0}


def test_alert_fires_although_its_sentence_keeps_changing(server_program, tmp_path):
    series = {
        'tangleway_alert{instance="mill",about="disk",kind="disk-low",severity="soon"}': "1+0x5",
        'tangleway_alert{instance="mill",about="CP1",kind="old",severity="warning"}': "1+0x5",
    }
    for minute in range(4):
        name = f'tangleway_fault{{instance="mill",about="disk",reason="{90 - minute} MB are left"}}'
        series[name] = "_ " * minute + "1 stale"
    labels = {"instance": "mill", "about": "disk", "kind": "disk-low", "severity": "warning"}
    firing = {"exp_labels": labels, "exp_annotations": {"summary": "disk: 87 MB are left"}}
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "alert_rule_test": [
            {"alertname": "TanglewayFault", "eval_time": "3m", "exp_alerts": [firing]}
        ],
    }
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))

    promtool(server_program, "test", "rules", tmp_path / "test.yml")
