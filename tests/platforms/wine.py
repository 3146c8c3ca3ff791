"""Runs programs for Windows under Wine."""

import os
import signal
import subprocess
from pathlib import Path

from client import PATIENCE
from own_server import free_port, is_ready
from process import Process

ROOT = Path(__file__).resolve().parents[2]
EXE = Path(os.environ.get("STEADFAST_WINDOWS_BINARY", ROOT / "target/cross/x86_64-pc-windows-gnu/debug/steadfast.exe")).absolute()
# Python and Node.js for Windows. From 3.12 on, Python calls a function that Wine 8 lacks.
RUNTIMES = ROOT / "target/programs/windows-runtimes"
# A command may install packages.
COMMAND_TIMEOUT = 5 * PATIENCE


def windows_path(path):
    """Wine shows the root folder as the drive Z."""
    return "Z:" + str(path).replace("/", "\\")


class Program(Process):
    def press_ctrl_c(self):
        """Wine turns SIGINT into the console's event."""
        os.killpg(self.child.pid, signal.SIGINT)

    def ends(self, code=0):
        assert self.child.wait(COMMAND_TIMEOUT) == code, self.output() + self.log()


class PipedProgram(Program):
    def start(self):
        self._copiers = [subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=file) for file in (self._output, self._log)]
        with self._copiers[0].stdin as output, self._copiers[1].stdin as log:
            self.child = subprocess.Popen(self.command, stdout=output, stderr=log, **self._options)

    def ends(self, code=0):
        for copier in self._copiers:
            copier.wait(COMMAND_TIMEOUT)
        super().ends(code)


class Terminal:
    """A folder, with variables that name free ports for its server. `language` is that of the programs that run in it."""

    def __init__(self, folder, variables, language=None):
        self.folder, self.language = folder, language
        self.port, self.http_port = free_port(), free_port()
        self.address, self.http_address = f"127.0.0.1:{self.port}", f"127.0.0.1:{self.http_port}"
        self.url = f"http://{self.http_address}"
        self.port_flags = ["--port", str(self.port), "--http-port", str(self.http_port)]
        self.variables = variables | {"STEADFAST_ADDRESS": self.address, "STEADFAST_URL": self.url}

    def start(self, *command):
        words = [windows_path(word) if isinstance(word, Path) else word for word in command]
        # Under Wine 8, Python cannot write to a file that Linux has opened, and Node.js cannot write to such a pipe.
        program = PipedProgram if self.language == "python" else Program
        return program(["wine", *words], cwd=self.folder, env=self.variables, stdin=subprocess.DEVNULL, start_new_session=True)

    def run(self, *command, code=0):
        """Returns the standard output, or the standard error of a command that must fail."""
        with self.start(*command) as program:
            program.ends(code)
            return program.log() if code else program.output()

    def serve(self, database="steadfast.db", launcher=(EXE,)):
        server = self.start(*launcher, "dev", "--headless", "--log-level", "info", "--db-filename", database, *self.port_flags)
        server.wait_until(self.has_server)
        return server

    def has_server(self):
        return is_ready(self.http_address)
