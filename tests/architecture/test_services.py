"""Each service that is sold is fully described, and a program sells it."""

from collections import Counter

import msgspec
import pytest

from scenarios.story import programs
from tangleway.basics.add_ons import ADD_ONS, load_add_on
from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.negotiation import SERVICES, ElementKind, Service, Usage
from tangleway.runtime import AgentSettings

ALWAYS = ("seller", "seller_name", "sign", "noun", "goods", "under_way", "unit")
"""Texts that every service has."""

ROSTERS = [load_add_on(name, "roster") for name, parts in ADD_ONS.items() if "roster" in parts]
SELLERS = (
    *(each for module in (programs, *ROSTERS) for each in vars(module).values()),
    *programs.OTHER_SELLERS,
)
ROLES = {each.name for each in SELLERS if isinstance(each, programs.AgentProgram)}
"""What stories can play."""


def missing(services, descriptions, roles):
    """Return in sentences what the services still lack, those that have all of it left out."""
    found = [
        f"Service.{each.name} has no entry in SERVICES"
        for each in services
        if each not in descriptions
    ]
    for service, about in descriptions.items():
        where = f"SERVICES[{str(service)!r}]"
        found += [f"{where}.{name} is empty" for name in ALWAYS if not getattr(about, name)]
        if not about.paid_at_once:
            if not hasattr(Usage(), about.used):
                found.append(f"{where}.used names no quantity of Usage: {about.used!r}")
            if about.priced_by is ElementKind.FLAT or not about.price_unit:
                found.append(f"{where}.priced_by and price_unit say what a slice is paid by")
        if not (about.ascii_sign or about.sign).isascii():
            found.append(f"{where}.ascii_sign is needed, since {about.sign!r} is not ASCII")
        if about.seller not in roles:
            found.append(
                f"{where}.seller: no program in AGENT_PROGRAMS has the role {about.seller!r}"
            )
    for name in ("seller", "sign"):
        counts = Counter(getattr(about, name) for about in descriptions.values())
        found += [f"{name} {one!r} stands for {n} services" for one, n in counts.items() if n > 1]
    return found


def test_services_are_complete():
    if found := missing(Service, SERVICES, ROLES):
        pytest.fail("\n".join(found), pytrace=False)


@pytest.mark.parametrize(
    ("change", "told"),
    [
        ({"noun": ""}, "SERVICES['park'].noun is empty"),
        ({"used": "miles"}, "SERVICES['park'].used names no quantity of Usage: 'miles'"),
        (
            {"price_unit": ""},
            "SERVICES['park'].priced_by and price_unit say what a slice is paid by",
        ),
        ({"sign": "⛽"}, "SERVICES['park'].ascii_sign is needed, since '⛽' is not ASCII"),
        ({"sign": "T"}, "sign 'T' stands for 2 services"),
        (
            {"seller": "car_wash"},
            "SERVICES['park'].seller: no program in AGENT_PROGRAMS has the role 'car_wash'",
        ),
    ],
)
def test_what_a_description_lacks_is_named(change, told):
    park = msgspec.structs.replace(SERVICES[Service.PARK], **change)
    assert missing(Service, {**SERVICES, Service.PARK: park}, ROLES) == [told]


def test_a_service_without_a_description_is_named():
    known = {service: about for service, about in SERVICES.items() if service != Service.TOLL}
    assert missing(Service, known, ROLES) == ["Service.TOLL has no entry in SERVICES"]


@pytest.mark.parametrize("verb", AGENT_PROGRAMS)
def test_programs_say_what_they_run(verb):
    """The module of a command has a `KIND` with a role, settings of its own and an agent."""
    program = AGENT_PROGRAMS[verb]
    kind = programs.kind_of(program.module)
    assert kind.role
    assert "name" in kind.settings_type.__struct_fields__
    assert kind.settings_type is not AgentSettings, f"{program.module}: settings_type"
    assert callable(kind.agent_type)
    assert program.summary
    assert program.example
