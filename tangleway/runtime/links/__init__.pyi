from .broker import (
    embedded_broker as embedded_broker,
)
from .broker_choice import (
    broker_limit as broker_limit,
    local_broker as local_broker,
)
from .broker_dialing import (
    BROKER_OFFLINE_ERRORS as BROKER_OFFLINE_ERRORS,
    WaitingClock as WaitingClock,
    client_of as client_of,
    cut_client as cut_client,
    forget_reason as forget_reason,
    lacks_mqtt5 as lacks_mqtt5,
    stay_connected as stay_connected,
)
from .broker_link import (
    BrokerLink as BrokerLink,
)
from .broker_refusals import (
    RETRY_S as RETRY_S,
    BrokerRefusals as BrokerRefusals,
)
from .broker_search import running_broker as running_broker
from .handshake import shakes_hands as shakes_hands
from .link import (
    Link as Link,
    PublishLink as PublishLink,
    Receiver as Receiver,
    SubscribeLink as SubscribeLink,
    matches as matches,
)
from .memory_link import (
    MemoryBroker as MemoryBroker,
    MemoryLink as MemoryLink,
)
from .memory_transport import (
    MemoryConnection as MemoryConnection,
    MemoryListener as MemoryListener,
    MemoryNetwork as MemoryNetwork,
    MemoryTransport as MemoryTransport,
)
from .operator_socket import (
    ask_agent as ask_agent,
    ask_agent_async as ask_agent_async,
    serve_operator_socket as serve_operator_socket,
)
from .own_host import host_towards as host_towards, is_own_address as is_own_address
from .topics import (
    PUBLISH_OPTIONS as PUBLISH_OPTIONS,
    VERSION as VERSION,
    Address as Address,
    TopicKind as TopicKind,
    parse_topic as parse_topic,
    subscription as subscription,
)
from .transport import (
    Connection as Connection,
    Listener as Listener,
    SupportsAddresses as SupportsAddresses,
    SupportsSparing as SupportsSparing,
    Transport as Transport,
    check_endpoint as check_endpoint,
)
from .zmq_link import (
    ZmqPublisher as ZmqPublisher,
    ZmqSubscriber as ZmqSubscriber,
)
from .zmq_transport import (
    ZmqTransport as ZmqTransport,
)
