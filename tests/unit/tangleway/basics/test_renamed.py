"""Old and new names of a method can be mixed; `tests/released` has programs with only old ones."""

import pytest

from tangleway.basics.old_names.renamed import with_new_names
from tangleway.runtime import MemoryBroker, MemoryLink


class Old(MemoryLink):
    def keep(self, topic, payload):
        super().keep(topic, payload + b" old")


class New(MemoryLink):
    def retain(self, topic, payload):
        super().retain(topic, payload + b" new")


@pytest.mark.parametrize("name", ["keep", "retain"])
@pytest.mark.parametrize(
    ("bases", "payload"), [((Old, New), b"1 old new"), ((New, Old), b"1 new old")]
)
async def test_overrides_under_old_and_new_method_name_each_run_once(name, bases, payload):
    broker = MemoryBroker()
    async with type("Both", bases, {})(broker) as link:
        getattr(link, name)("a", b"1")
    assert broker.kept == {"a": payload}


def test_broker_link_that_has_the_new_method_names_gets_no_compatibility_wrapper():
    class Wrapper:
        def retain(self, topic, payload): ...

        def __getattr__(self, name):
            return getattr(plain, name)

    plain, patched = MemoryLink(MemoryBroker()), MemoryLink(MemoryBroker())
    patched.publish = print
    for link in (plain, patched, New(MemoryBroker()), Wrapper()):
        assert with_new_names(link) is link


def test_callback_passed_under_both_old_and_new_keyword_is_refused():
    with pytest.raises(TypeError, match="multiple values"):
        MemoryLink(MemoryBroker()).listen("a", hear=print, receive=print)
