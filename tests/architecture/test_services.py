"""Each service is fully described, and has a program that sells it."""

from collections import Counter

import msgspec
import pytest

from scenarios.schema import programs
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
"""The kinds of seller that scenarios can run."""


def missing(services, descriptions, roles):
    """Return a sentence for each thing that a service still lacks."""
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


def test_every_kind_of_service_on_sale_is_fully_defined_and_has_a_program_that_sells_it():
    if found := missing(Service, SERVICES, ROLES):
        pytest.fail("\n".join(found), pytrace=False)


@pytest.mark.parametrize(
    ("change", "reported"),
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
def test_checker_reports_missing_or_invalid_fields_of_a_service(change, reported):
    park = msgspec.structs.replace(SERVICES[Service.PARK], **change)
    assert missing(Service, {**SERVICES, Service.PARK: park}, ROLES) == [reported]


def test_checker_reports_a_service_without_a_description():
    known = {service: about for service, about in SERVICES.items() if service != Service.TOLL}
    assert missing(Service, known, ROLES) == ["Service.TOLL has no entry in SERVICES"]


@pytest.mark.parametrize("verb", AGENT_PROGRAMS)
def test_each_agent_program_declares_role_settings_and_agent_class(verb):
    """Each agent's module has a `KIND` with a role, its own settings and an agent class."""
    program = AGENT_PROGRAMS[verb]
    kind = programs.kind_of(program.module)
    assert kind.role
    assert "name" in kind.settings_type.__struct_fields__
    assert kind.settings_type is not AgentSettings, f"{program.module}: settings_type"
    assert callable(kind.agent_type)
    assert program.summary
    assert program.example
