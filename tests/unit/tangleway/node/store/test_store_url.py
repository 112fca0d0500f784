"""The URL of a store: what it names, and that its password is repeated nowhere."""

import traceback

import pytest

from tangleway.node.errors import StoreError
from tangleway.node.store.store_url import parse_store

SECRET = "0pen-sesame"


def test_url_is_parsed_into_credentials_host_database_and_options() -> None:
    text = f"postgresql://ann:{SECRET}@db.example:6543/ledgers?sslmode=verify-full"
    address = parse_store(text, schema="street")
    url = address.url
    assert (url.username, url.password, url.host, url.port) == ("ann", SECRET, "db.example", 6543)
    assert (url.database, dict(url.query)) == ("ledgers", {"sslmode": "verify-full"})
    assert (url.drivername, address.schema) == ("postgresql+psycopg", "street")


def test_schema_named_in_the_url_overrides_the_default_schema() -> None:
    """Two ledgers of one network can share a database."""
    address = parse_store("postgres://h/d?schema=mine", schema="street")
    assert address.schema == "mine"
    assert dict(address.url.query) == {}


@pytest.mark.parametrize("host", ["db.example:6543", "db.example", "[::1]:6543"])
def test_public_url_description_and_repr_omit_the_password(host: str) -> None:
    """The public URL, which the data directory stores, still leads to the same schema."""
    address = parse_store(f"postgresql://ann:{SECRET}@{host}/ledgers?sslmode=require", schema="a b")
    again = parse_store(address.public(), schema="other")
    assert (again.url.password, again.schema, again.place) == (None, "a b", address.place)
    assert again.public() == address.public()
    assert "schema a b" in address.place
    for shown in (address.public(), address.place, repr(address)):
        assert SECRET not in shown


def test_unix_socket_url_is_described_by_the_socket_folder() -> None:
    address = parse_store("postgresql://ann@/ledgers?host=/run/pg&port=5433", schema="s")
    assert address.place == "PostgreSQL at /run/pg:5433, database ledgers, schema s"


@pytest.mark.parametrize(
    "text",
    [
        f"postgresql://ann:{SECRET}@one,[::1]:6543/ledgers?sslmode=require",
        f"postgresql://ann:{SECRET}@/ledgers?host=one,::1&port=5432,6543&sslmode=require",
    ],
)
def test_multi_host_url_splits_into_one_url_per_server_with_the_same_options(text: str) -> None:
    address = parse_store(text, schema="s")
    assert address.place == "PostgreSQL at one:5432 or ::1:6543, database ledgers, schema s"
    queries = [dict(one.url.query) for one in address.by_server()]
    assert queries == [
        {"host": "one", "port": "5432", "sslmode": "require"},
        {"host": "::1", "port": "6543", "sslmode": "require"},
    ]
    assert {one.url.password for one in address.by_server()} == {SECRET}
    assert SECRET not in address.public()


def test_urls_sharing_a_server_and_schema_count_as_the_same_ledger() -> None:
    old, new, other = (
        parse_store(f"postgresql://ann@{hosts}/d", schema=schema)
        for hosts, schema in (("one", "s"), ("two,one:5432", "s"), ("one", "t"))
    )
    assert old.is_same(new)
    assert new.is_same(old)
    assert not other.is_same(old)


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        (f"ann {SECRET}", "`store` is not a URL"),
        (f"postgresql://ann:{SECRET}@h:port/d", "`store` is not a URL"),
        (f"mysql://ann:{SECRET}@h/d", "The kind of store 'mysql' is unknown"),
        (f"postgresql+asyncpg://ann:{SECRET}@h/d", "The kind of store"),
        (f"postgresql://ann:{SECRET}@h,/d", "`store` is not a URL"),
        (f"postgresql://ann:{SECRET}@h,i:port/d", "`store` is not a URL"),
        (f"postgresql://ann:{SECRET}@h", "names no database"),
        (f"postgresql://ann@h/d?password={SECRET}", "after its question mark"),
        (f"postgresql://ann:{SECRET}@h/d?schema=a&schema=b", "several schemas"),
        (f"postgresql://ann:{SECRET}@h/d?schema=pg_own", "cannot be the name"),
        (f"postgresql://ann:{SECRET}@h/d?schema={'x' * 64}", "more than 63 bytes"),
    ],
)
def test_invalid_url_is_refused_without_leaking_the_password(text: str, complaint: str) -> None:
    """Not even the traceback contains it."""
    with pytest.raises(StoreError, match=complaint) as caught:
        parse_store(text, schema="street")
    lines = traceback.format_exception(caught.value)
    assert SECRET not in "".join(lines)
