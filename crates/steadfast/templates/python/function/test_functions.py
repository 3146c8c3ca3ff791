from app import start_app
from client import client, result_of
from inngest import Event


def test_an_event_starts_greet() -> None:
    start_app(0)

    ids = client.send_sync(Event(name="user/arrived", data={"name": "Grace"}))

    assert result_of(ids[0]) == "Greeted Grace"
