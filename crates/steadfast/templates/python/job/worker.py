import signal

from greet import greet
from jobs import Queue, Worker

worker = Worker(Queue("greetings"), greet)
signal.signal(signal.SIGTERM, lambda *_: worker.stop())
worker.run()
