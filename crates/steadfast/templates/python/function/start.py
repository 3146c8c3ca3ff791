from client import client, result_of
from inngest import Event

ids = client.send_sync(Event(name="user/arrived", data={"name": "Ada"}))
print("Result:", result_of(ids[0]))
