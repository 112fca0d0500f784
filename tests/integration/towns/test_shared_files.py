"""The files that a town's machines share survive a primary that has older ones."""

import json
from contextlib import closing
from hashlib import sha256

import pytest
from sqlalchemy import text

from tangleway.node.store import open_beside_node, parse_store
from tangleway.operations.machines.shared_files import EXCHANGED, exchange_files
from tests.support.processes.postgres_server import store_of


@pytest.mark.parametrize("is_released", [False, True])
def test_shared_settings_file_edit_lost_in_a_database_rollback_is_uploaded_again(
    tmp_path, postgres_server, is_released
):
    address = parse_store(store_of(postgres_server), schema="unused")
    one, two = files = [tmp_path / each / "agents.toml" for each in ("one", "two")]
    with closing(open_beside_node(address)) as database:

        def exchange(*these):
            for file in these:
                exchange_files(file.parent, database, schema=address.schema)

        for file in files:
            file.parent.mkdir()
            file.write_text("first")
            exchange(file)
        if is_released:  # 0.6.0 had no versions.
            database.session.execute(text("ALTER TABLE town_file DROP COLUMN version"))
            for file in files:
                digests = {file.name: sha256(b"first").hexdigest()}
                file.with_name(EXCHANGED).write_text(json.dumps(digests))
        database.session.execute(text("CREATE TABLE earlier AS TABLE town_file"))
        one.write_text("second")
        exchange(one)

        database.session.execute(text("DELETE FROM town_file; INSERT INTO town_file TABLE earlier"))
        exchange(two, one, two)
        assert [each.read_text() for each in files] == ["second", "second"]
        two.write_text("first")
        exchange(two, one)
        assert one.read_text() == "first"
