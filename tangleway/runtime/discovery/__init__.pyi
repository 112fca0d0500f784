from .adverts import (
    Advert as Advert,
)
from .discovery import (
    Discovery as Discovery,
)
from .home_assistant import (
    announce as announce,
)
from .message_telemetry import (
    MessageNews as MessageNews,
)
from .place_names import (
    place_ranges as place_ranges,
)
from .presence import (
    Presence as Presence,
)
from .telemetry import (
    News as News,
    Telemetry as Telemetry,
    public_id as public_id,
    read_news as read_news,
)
from .watching import BrokerNews as BrokerNews, watch_network as watch_network
