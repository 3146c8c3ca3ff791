"""Runs the server as a child, because Windows cannot replace a process."""

import ctypes
import signal
import subprocess
import sys
from ctypes import wintypes

assert sys.platform == "win32"

_EXTENDED_LIMIT_INFORMATION = 9
_KILL_ON_JOB_CLOSE = 0x2000


class _Limits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION of a 64-bit process."""

    _fields_ = (("times", ctypes.c_int64 * 2), ("flags", wintypes.DWORD), ("rest", ctypes.c_uint64 * 15))


def run(command: list[str]) -> int:
    """Returns the exit code as a signed number, which `sys.exit` needs."""
    # The console also sends these to the server, and this process must wait until it has stopped.
    for event in (signal.SIGINT, signal.SIGBREAK):
        signal.signal(event, lambda *_: None)
    _end_children_with_this_process()
    return ctypes.c_int32(subprocess.call(command)).value


def _end_children_with_this_process() -> None:
    """Windows closes the job object even if this process is killed. If Windows refuses a job object, the server runs without one."""
    kernel = ctypes.WinDLL("kernel32")
    kernel.CreateJobObjectW.restype = kernel.GetCurrentProcess.restype = wintypes.HANDLE
    job = wintypes.HANDLE(kernel.CreateJobObjectW(None, None))
    limits = _Limits(flags=_KILL_ON_JOB_CLOSE)
    if kernel.SetInformationJobObject(job, _EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits)):
        kernel.AssignProcessToJobObject(job, wintypes.HANDLE(kernel.GetCurrentProcess()))
