import os

from app import start_app

start_app(int(os.environ.get("PORT") or 0)).join()
