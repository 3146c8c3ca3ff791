"""Runs `steadfast` on a pseudo-terminal, as a person would."""

import errno
import os
import pty
import select
import subprocess
import termios
from typing import Self

from client import PATIENCE
from own_server import binary


class Terminal:
    """`screen` has all that the command has written so far."""

    def __init__(self, *arguments: object, env: dict[str, str], columns: int = 80) -> None:
        self.screen = ""
        self._bytes = b""
        self._ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (24, columns))
        command = [binary(), *map(str, arguments)]
        self.child = subprocess.Popen(command, env={"NO_COLOR": "1", **env}, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.child.kill()
        self.child.wait()
        os.close(self._ours)

    def _read(self) -> bool:
        assert select.select([self._ours], [], [], PATIENCE)[0], self.screen
        try:
            more = os.read(self._ours, 1 << 16)
        except OSError as error:
            # This is how Linux says that the other end is closed.
            if error.errno != errno.EIO:
                raise
            return False
        self._bytes += more
        self.screen = self._bytes.decode(errors="replace")
        return bool(more)

    def wait_for(self, words: str) -> None:
        while words not in self.screen:
            assert self._read(), self.screen

    def answer(self, line: str) -> None:
        self.wait_for("[y/N]")
        os.write(self._ours, f"{line}\n".encode())

    def end(self) -> int:
        """Reads the rest, and returns the exit code."""
        while self._read():
            pass
        return self.child.wait()
