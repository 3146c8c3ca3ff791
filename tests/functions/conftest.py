import pytest
from http_api import request
from own_server import Server
from shop import ADMIN_KEY, Shop


class OwnShop(Shop):
    def __init__(self, folder, is_guarded):
        self.options = ["--headless", "--db-filename", str(folder / "steadfast.db")]
        self.options += ["--dynamic-config-value", "functions.eventChainMax=5"]
        self.options += ["--auth", "--admin-key", ADMIN_KEY, "--admin-password", ADMIN_KEY[::-1]] if is_guarded else []
        super().__init__(ReadyServer(*self.options), folder, is_guarded)

    def restart(self):
        self.server.kill()
        self.server = ReadyServer(*self.options, after=self.server)

    def close(self):
        super().close()
        self.server.kill()


class ReadyServer(Server):
    def answers(self):
        try:
            return request("GET", "/readyz", address=self.http_address).status == 200
        except OSError:
            return None


@pytest.fixture
def shop(tmp_path):
    shop = OwnShop(tmp_path, is_guarded=False)
    yield shop
    shop.close()


@pytest.fixture
def guarded(tmp_path):
    shop = OwnShop(tmp_path, is_guarded=True)
    yield shop
    shop.close()
