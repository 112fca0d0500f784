"""Creates the roles of a town's own database: the node's owns its schema, and nothing else."""

from typing import Any

import psycopg
from psycopg import sql

from tangleway.operations.machines.database_files import Login
from tangleway.operations.machines.database_servers import DatabaseServers

_HAS_ROLE = "SELECT FROM pg_roles WHERE rolname = %s"
_HAS_SCHEMA = "SELECT FROM pg_namespace WHERE nspname = %s"
_TABLES = "SELECT tablename FROM pg_tables WHERE schemaname = %s"


def create_roles(servers: DatabaseServers) -> None:
    """Create the missing roles on this machine's server, which is the primary.

    Raises:
        psycopg.Error: The server cannot be queried.
    """
    session = servers.session(servers.own)
    schema = servers.store.schema
    node = Login(str(servers.store.url.username), str(servers.store.url.password))
    with session.transaction():
        # No replica may exist yet. If this commit is lost, the next primary repeats it.
        session.execute("SET LOCAL synchronous_commit TO local")
        _create(session, servers.replicator, sql.SQL("REPLICATION"))  # if Patroni was interrupted
        # The machines' alerts need the state of the replicas.
        if not _create(session, node, sql.SQL("IN ROLE pg_read_all_stats")):
            return

        role = sql.Identifier(node.user)
        session.execute(sql.SQL("GRANT CREATE ON DATABASE postgres TO {}").format(role))
        if session.execute(_HAS_SCHEMA, [schema]).rowcount:  # In 0.6.0, the superuser owned it.
            name = sql.Identifier(schema)
            session.execute(sql.SQL("ALTER SCHEMA {} OWNER TO {}").format(name, role))
        for (table,) in session.execute(_TABLES, [schema]).fetchall():
            name = sql.Identifier(schema, table)
            session.execute(sql.SQL("ALTER TABLE {} OWNER TO {}").format(name, role))


def _create(session: psycopg.Connection[Any], login: Login, rights: sql.SQL) -> bool:
    """Create a role unless it exists, and return whether it is new."""
    if session.execute(_HAS_ROLE, [login.user]).rowcount:
        return False
    # The server logs a statement that fails, so it gets only the password's hash.
    hashed = session.pgconn.encrypt_password(
        login.password.encode(), login.user.encode(), b"scram-sha-256"
    )
    creating = sql.SQL("CREATE ROLE {} LOGIN PASSWORD {} {}")
    session.execute(creating.format(sql.Identifier(login.user), hashed.decode(), rights))
    return True
