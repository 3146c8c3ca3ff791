"""The programs of a random test, and the crashes that they suffer."""

import signal
import time

from client import PATIENCE, eventually

# So many workflows start before each crash.
BATCH = 5


class Crew:
    """Workers, and a caller that outlasts all crashes."""

    def __init__(self, stage, dice, workers):
        self.stage, self.dice = stage, dice
        self.workers, self.caller = workers, stage.caller()
        # When the test has ended each worker, by its process id, and from when to when a node was away. Times are in ms.
        self.ended, self.outages = {}, []

    def starter(self):
        """A worker runs what it starts."""
        return self.dice.choice([self.caller, *self.workers])

    def crash_between(self, seeds, start):
        """Calls `start` with one batch of the seeds after the other, and causes a crash while each is under way."""
        crashes = [*[self.kill_worker] * 3, *[self.stop_worker] * 2, self.kill_node, self.stop_node, self.kill_worker_and_node]
        self.dice.shuffle(crashes)
        for index, crash in zip(range(0, len(seeds), BATCH), crashes):
            batch = seeds[index : index + BATCH]
            before = len(self.stage.ledger("step"))
            # `start` returns how many steps are sure to begin.
            moment = before + min(start(batch), self.dice.randint(1, len(batch)))
            eventually(lambda moment=moment: len(self.stage.ledger("step")) >= moment, every=0.01)
            crash()

    def take_worker(self):
        self.check_lives()
        worker = self.workers.pop(self.dice.randrange(len(self.workers)))
        self.ended[worker.child.pid] = int(time.time() * 1000)
        return worker

    def check_lives(self):
        if any(it.child.poll() is not None for it in self.workers):
            raise RuntimeError("a run has ended its worker")

    def kill_worker(self):
        self.take_worker().kill()
        self.workers.append(self.stage.worker())

    def stop_worker(self):
        self.take_worker().stop(grace=self.dice.choice([0, 50, PATIENCE * 1000]))
        self.workers.append(self.stage.worker())

    def kill_node(self, how=signal.SIGKILL):
        began = time.time() * 1000
        self.stage.site.end([self.dice.choice(self.stage.site.nodes)], how)
        self.stage.site.revive()
        self.outages.append((began, time.time() * 1000))

    def stop_node(self):
        self.kill_node(signal.SIGTERM)

    def kill_worker_and_node(self):
        self.take_worker().kill()
        self.kill_node()
        self.workers.append(self.stage.worker())
