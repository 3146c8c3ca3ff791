"""Makes Temporal's Python SDK tell `steadfast replay` what it otherwise only logs. Python imports this file at its start."""

import importlib.machinery
import importlib.util
import json
import os
import sys
import threading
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


def patch() -> None:
    try:
        fail_at_dropped_signals(sys.modules["temporalio.worker._workflow_instance"])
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
