"""The seeds of generated sites that have ever failed."""

from tests.support.known_limits import failing

FIXED = (
    *(160002, 160014, 160032, 160033, 160035, 160038, 160040, 160042, 160052, 160055),
    *(160066, 160074, 160081, 160082, 160099, 160109, 160111, 160116, 160121, 160124),
    *(160132, 160137, 161043, 161062, 161096, 161115, 161117, 161123, 162001, 162003),
    *(162007, 162015, 162024, 162047, 162064, 162092, 162103, 162157, 162180, 162195),
    *(163055, 163085, 163093, 163150, 164003, 164159, 164161),
)

KNOWN_FAILURES = (
    *failing("can end a visitor's purchase", 162138, 163194, 164027, 164157),
    *failing(
        "can pay for the next car",
        *(160058, 160117, 160119, 160127, 161048, 162018, 162059, 163007, 163096, 163166),
        *(164002, 164007, 164046, 164076, 164085, 164101, 164155),
    ),
    *failing(
        "the power shown can be far off",
        *(161101, 162006, 162021, 162039, 162066, 162185, 163027, 163050, 163088, 164010),
        *(164034, 164038, 164050, 164079, 164117, 87838418),
    ),
    *failing("can stay blocked", 164074, 164086),
    *failing("neither billed nor recorded", 162161, 163087),
    *failing("too little power for more than ten minutes", 162130, 162169),
    *failing("cannot recognise a car", 160025),
    *failing("another form of limit", 87838401),
)
