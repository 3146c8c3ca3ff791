import pytest
from application import Application
from postgres import Postgres


@pytest.fixture(scope="session")
def postgres():
    started = Postgres()
    yield started
    started.stop()


@pytest.fixture
def app(postgres, tmp_path):
    with Application(postgres, tmp_path) as application:
        yield application
