from .alerts import (
    expired_links as expired_links,
    faults_in as faults_in,
    warnings_in as warnings_in,
)
from .desk import StaffDesk as StaffDesk
from .events import latest_events as latest_events, read_stored as read_stored
from .messages import (
    MINUTE_US as MINUTE_US,
    QUARTER_US as QUARTER_US,
    STARTED as STARTED,
    OutletCondition as OutletCondition,
    OutletView as OutletView,
    SiteAlert as SiteAlert,
    SiteCommand as SiteCommand,
    SiteEvent as SiteEvent,
    SiteEventKind as SiteEventKind,
    SiteHistory as SiteHistory,
    SiteMinute as SiteMinute,
    SiteReply as SiteReply,
    SiteView as SiteView,
    ask_site as ask_site,
    site_socket as site_socket,
)
from .notifications import (
    notification_event as notification_event,
    notifications_in as notifications_in,
)
from .releasing import release_without_site as release_without_site
from .report import (
    OutletReport as OutletReport,
    report_lines as report_lines,
    site_report as site_report,
)
from .running_site import RunningSite as RunningSite
from .wording import (
    event_words as event_words,
    kwh_text as kwh_text,
    moment_text as moment_text,
    natural_order as natural_order,
    power_text as power_text,
    why_text as why_text,
)
