"""Makes Temporal's Python SDK tell `steadfast replay` about dropped signals and unfit arguments. Python imports this file at its start."""

import importlib.machinery
import importlib.util
import inspect
import json
import os
import sys
import threading
import traceback
from types import ModuleType
from typing import Any

FOLDER = os.path.dirname(os.path.abspath(__file__))
DROPPED = "Failed deserializing signal input for "


def fail_at_dropped_signals(module: Any) -> None:
    """The activation fails afterwards, where neither the workflow nor its failure types can catch that."""
    with open(os.path.join(FOLDER, "allowed.json"), encoding="utf-8") as file:
        allowed = tuple(DROPPED + name + end for name in json.load(file) for end in (" on workflow ", ", dropping"))
    current = threading.local()
    log = module.logger.exception
    activate = module._WorkflowInstanceImpl.activate

    def log_or_remember(message: object, *arguments: Any, **options: Any) -> None:
        if not str(message).startswith(DROPPED):
            log(message, *arguments, **options)
        elif not str(message).startswith(allowed):
            current.dropped = (message, sys.exc_info()[1])

    def activate_or_fail(instance: Any, activation: Any) -> Any:
        current.dropped = None
        completion = activate(instance, activation)
        if current.dropped:
            message, error = current.dropped
            while error.__cause__:
                error = error.__cause__
            completion.ClearField("status")
            completion.failed.failure.message = message
            completion.failed.failure.cause.message = str(error)
        return completion

    module.logger.exception = log_or_remember
    module._WorkflowInstanceImpl.activate = activate_or_fail


def check_argument_counts(module: Any) -> None:
    """A probe fails before the call of its activity. The SDK logs that while the frame with the function and its arguments exists."""
    warn = module.logger.warning

    def bind_and_warn(*arguments: Any, **options: Any) -> None:
        for frame, _ in traceback.walk_tb(sys.exc_info()[2]):
            if frame.f_globals.get("__name__") == "temporalio.worker._activity" and {"activity_def", "args"} <= set(frame.f_locals):
                bind(frame.f_locals["activity_def"].fn, frame.f_locals["args"])
        warn(*arguments, **options)

    module.logger.warning = bind_and_warn


def bind(function: Any, arguments: Any) -> None:
    # A decorator may supply arguments, so only its own signature counts.
    signature = inspect.signature(function, follow_wrapped=False)
    try:
        signature.bind(*arguments)
    except TypeError as error:
        raise TypeError(f"the arguments do not fit the activity: {error}") from None


def patch() -> None:
    try:
        fail_at_dropped_signals(sys.modules["temporalio.worker._workflow_instance"])
        check_argument_counts(sys.modules["temporalio.activity"])
        open(os.path.join(FOLDER, "hooked"), "w").close()
    except (AttributeError, KeyError, OSError):
        # Without that file, the report says what is not checked.
        pass


class AfterImport:
    """Importing the SDK here would slow down each Python process, and would come before the program's own preparations."""

    def find_spec(self, name: str, *_: object) -> Any:
        if name != "temporalio.worker":
            return None
        sys.meta_path.remove(self)
        spec: Any = importlib.util.find_spec(name)
        execute = spec.loader.exec_module

        def execute_and_patch(module: ModuleType) -> None:
            execute(module)
            if module.__name__ == name:
                patch()

        spec.loader.exec_module = execute_and_patch
        return spec


def run_hidden_sitecustomize() -> None:
    path = [folder for folder in sys.path if os.path.abspath(folder) != FOLDER]
    spec = importlib.machinery.PathFinder.find_spec(__name__, path)
    if spec and spec.loader:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


sys.meta_path.insert(0, AfterImport())
run_hidden_sitecustomize()
