import pytest

from tests.integration.data_channels.data_bench import DataBench


@pytest.fixture
async def bench(tmp_path, server_program):
    bench = DataBench(tmp_path, server_program("mosquitto"))
    try:
        await bench.start_broker()
        yield bench
    finally:
        bench.close()
