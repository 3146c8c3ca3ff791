import asyncio

import own_server
import pytest
from support import Scene


@pytest.fixture(scope="session")
def server():
    started = own_server.Server("--in-memory", "--headless", "--dynamic-config-value", "limit.blobSize.error=3000000")
    yield started
    started.kill()


@pytest.fixture
async def bare():
    """A scene without a server. The test fails if a task or a callback of the package has raised."""
    scene, faults = Scene(), []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: faults.append(context))
    yield scene
    await scene.end()
    assert faults == []


@pytest.fixture
async def scene(bare, server):
    bare.use(f"http://{server.http_address}")
    return bare


@pytest.fixture
async def proxy(bare, server):
    """The scene uses the server through it."""
    proxy = await bare.proxy(server)
    bare.use(proxy.url)
    return proxy
