"""Finds out what the packages in `clients/` offer, as entries of the lists in `released/`."""

import importlib
import inspect
import json
import re
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

HERE = Path(__file__).resolve().parent
CLIENTS = HERE.parents[1] / "clients"


def of_npm_package(name):
    items = json.loads(subprocess.check_output(["node", HERE / "package_items.js", CLIENTS / name]))
    return items + _variables(CLIENTS / name)


def of_python_package():
    folder = CLIENTS / "bullmq-python"
    with patch.object(sys, "path", [str(folder / "src"), *sys.path]):
        package = importlib.import_module("steadfast_bullmq")
    project = re.search(r'(?m)^name = "(.*)"', (folder / "pyproject.toml").read_text())[1]
    items = [f"name {project}"]
    for name in package.__all__:
        value = getattr(package, name)
        items.append(f"export {name}")
        items += _of_class(name, value) if inspect.isclass(value) else _parameters(name, value)
    return list(dict.fromkeys(items)) + _variables(folder)


def _variables(folder):
    """The environment variables that the code reads. One that only a comment or a message names does not count."""
    texts = [path.read_text() for path in (folder / "src").rglob("*") if path.suffix in (".js", ".ts", ".py")]
    reads = re.findall(r"process\.env\.\w+|(?:fromEnvironment|environ\.get)\(.*?\)", "\n".join(texts))
    names = re.findall(r"(?:STEADFAST|TEMPORAL)_\w+", " ".join(reads))
    return [f"variable {name}" for name in sorted(set(names))]


def _of_class(name, exported):
    for base in exported.__mro__[:-1]:
        package = base.__module__.partition(".")[0]
        if package != "steadfast_bullmq":
            yield f"base {name} {package}.{base.__name__}"
            continue
        for member in vars(base):
            if member == "__init__" or not member.startswith("_"):
                yield f"member {name}.{member}"
                yield from _parameters(f"{name}.{member}", getattr(exported, member))
        if issubclass(base, Exception):
            yield from (f"member {name}.{field}" for field in re.findall(r"self\.([a-z]\w*)", inspect.getsource(base)))


def _parameters(name, function):
    if not inspect.isfunction(function):
        return
    parameters = [it for it in inspect.signature(function).parameters.values() if it.name != "self"]
    for position, parameter in enumerate(parameters):
        if parameter.kind is parameter.KEYWORD_ONLY:
            yield f"parameter {name}.{parameter.name}"
        elif parameter.kind is parameter.POSITIONAL_OR_KEYWORD:
            yield f"parameter {name}.{parameter.name} {position}"
