"""A client's connection: what it does while there is no answer."""

import asyncio
import socket
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
import zmq

from tangleway.node import NodeSilentError
from tangleway.node.client.connection import NodeConnection
from tangleway.node.errors import PortInUseError
from tangleway.node.protocol import AskInfo, Socket, Tips, bind, encode, server_socket
from tangleway.node.protocol.codec import decode_request
from tests.support.node.street_server import NODE_PAIR
from tests.support.patience import PATIENCE_MS


@contextmanager
def connection(
    endpoint: str, *, node_key: bytes = NODE_PAIR.public_key
) -> Iterator[NodeConnection]:
    """Give a connection to an endpoint."""
    with zmq.Context() as context:
        one = NodeConnection(context, endpoint, node_key=node_key)
        try:
            yield one
        finally:
            one.close()


@pytest.fixture
def node() -> Iterator[tuple[Socket, str]]:
    """Give a node's socket that answers only by hand, and its endpoint."""
    with zmq.Context() as context:
        router = server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR)
        with router:
            yield router, bind(router, "tcp://127.0.0.1:*")


async def next_request(router: Socket) -> list[bytes]:
    """Wait for a message at the node's socket."""
    loop = asyncio.get_running_loop()
    assert await loop.run_in_executor(None, router.poll, PATIENCE_MS)
    return router.recv_multipart(zmq.NOBLOCK)


def asking(one: NodeConnection, timeout_s: float) -> "asyncio.Task[object]":
    """Begin a request."""
    return asyncio.create_task(one.ask(lambda number: AskInfo(request=number), timeout_s=timeout_s))


async def test_request_is_resent_until_answered_and_stray_replies_are_ignored(
    node: tuple[Socket, str],
) -> None:
    router, endpoint = node
    with connection(endpoint) as one:
        task = asking(one, 10)
        first, second = await next_request(router), await next_request(router)
        assert first == second
        peer = first[0]
        for frames in ([b"noise"], [encode(Tips(request=7))], *[[encode(Tips(request=1))]] * 2):
            router.send_multipart([peer, *frames])
        assert await task == (Tips(request=1), [])
        again = asking(one, 10)
        message = await next_request(router)
        assert decode_request(message[1]).request == 2
        router.send_multipart([peer, encode(Tips(request=2)), b"x"])
        assert await again == (Tips(request=2), [b"x"])


async def bound_again(router: Socket, endpoint: str) -> None:
    """Bind where another socket was: it lets go of its port in its own time."""
    while True:
        try:
            bind(router, endpoint)
        except PortInUseError:
            await asyncio.sleep(0)
        else:
            return


async def test_pending_request_is_resent_immediately_after_a_reconnect() -> None:
    with zmq.Context() as context:
        with server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR) as router:
            endpoint = bind(router, "tcp://127.0.0.1:*")
            one = NodeConnection(
                context, endpoint, node_key=NODE_PAIR.public_key, resend_first_s=60
            )
            task = asking(one, 60)
            await next_request(router)
        with server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR) as router:
            await bound_again(router, endpoint)
            message = await next_request(router)
            router.send_multipart([message[0], encode(Tips(request=1))])
            assert await task == (Tips(request=1), [])
            one.close()


async def test_timed_out_request_is_not_delivered_after_a_reconnect() -> None:
    with zmq.Context() as context:
        with server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR) as router:
            endpoint = bind(router, "tcp://127.0.0.1:*")
        with connection(endpoint) as one:
            for _ in range(3):
                with pytest.raises(NodeSilentError):
                    await asking(one, 0.01)
            task = asking(one, 60)
            with server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR) as router:
                await bound_again(router, endpoint)
                message = await next_request(router)
                assert decode_request(message[1]).request == 4
                router.send_multipart([message[0], encode(Tips(request=4))])
                assert await task == (Tips(request=4), [])


async def test_listener_that_is_not_a_node_gets_its_own_error_message() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        silence = pytest.raises(NodeSilentError, match="but does not answer as a node")
        with connection(f"tcp://127.0.0.1:{port}") as one, silence:
            await asking(one, 0.3)


async def test_reply_to_a_cancelled_request_does_not_affect_later_requests(
    node: tuple[Socket, str],
) -> None:
    router, endpoint = node
    with connection(endpoint) as one:
        task = asking(one, 10)
        message = await next_request(router)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        router.send_multipart([message[0], encode(Tips(request=1))])
        later = asking(one, 10)
        router.send_multipart([(await next_request(router))[0], encode(Tips(request=2))])
        assert await later == (Tips(request=2), [])


async def test_working_connection_reports_no_error_while_its_second_endpoint_keeps_dropping(
    node: tuple[Socket, str],
) -> None:
    """Of two endpoints one may take connections and drop them, as a port forwarded to a standby."""
    _, endpoint = node
    loop = asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setblocking(False)
        other = f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        with connection(f"{other},{endpoint}") as one:
            seen = set[str]()
            while one.place != endpoint:
                (await loop.sock_accept(listener))[0].close()
            for _ in range(3):
                (await loop.sock_accept(listener))[0].close()
                seen.add(one.trouble)
            assert seen == {""}
