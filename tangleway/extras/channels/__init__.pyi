from .agents import (
    PUBLISHER_ROLE as PUBLISHER_ROLE,
    ChannelSettings as ChannelSettings,
    PublisherAgent as PublisherAgent,
    ReaderAgent as ReaderAgent,
    ReaderSettings as ReaderSettings,
    sell_messages as sell_messages,
)
from .bays import (
    BAYS as BAYS,
    BayCount as BayCount,
    is_about_bays as is_about_bays,
)
from .commitments import (
    COMMIT_EVERY_S as COMMIT_EVERY_S,
    Commitments as Commitments,
)
from .errors import ChannelRefusedError as ChannelRefusedError, ForgedFrameError as ForgedFrameError
from .evidence import EvidenceFile as EvidenceFile
from .frames import (
    Channel as Channel,
    KeyReader as KeyReader,
    ReadersKey as ReadersKey,
    SealedMessage as SealedMessage,
    SliceKey as SliceKey,
    open_message as open_message,
    split_messages as split_messages,
)
from .publisher import (
    Publisher as Publisher,
    SliceNumbers as SliceNumbers,
)
from .readers import (
    AccessLog as AccessLog,
    Reader as Reader,
    ReaderFile as ReaderFile,
)
from .reading import (
    read_and_pay as read_and_pay,
)
from .subscriber import (
    ChannelMessage as ChannelMessage,
    Subscriber as Subscriber,
)
from .topics import (
    ChannelTopic as ChannelTopic,
    topic_of as topic_of,
    topics_of_adverts as topics_of_adverts,
)
