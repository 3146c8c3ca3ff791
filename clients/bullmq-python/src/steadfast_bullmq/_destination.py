"""Chooses the server and the namespace (docs/reference/client-variables.md). An empty variable counts as not set."""

import functools
import os
import warnings

# With one of these, the environment is a server's, for which STEADFAST_NAMESPACE lists the namespaces to create.
OF_SERVER = ("STEADFAST_IP", "STEADFAST_CONFIG", "STEADFAST_STORE", "STEADFAST_DB_FILENAME", "STEADFAST_IN_MEMORY")


def destination(url: str | None, namespace: str | None) -> tuple[str, str]:
    own_url = url or os.environ.get("STEADFAST_JOBS_URL")
    shared_url = os.environ.get("STEADFAST_URL", "").strip()
    return (
        own_url or shared_url or "http://127.0.0.1:7243",
        namespace or os.environ.get("STEADFAST_JOBS_NAMESPACE") or _shared_namespace(uses_shared_url=not own_url and bool(shared_url)),
    )


def _shared_namespace(*, uses_shared_url: bool) -> str:
    """A program may set STEADFAST_NAMESPACE only for its workflows, and have jobs in `default`. They must not lose their workers."""
    name = os.environ.get("STEADFAST_NAMESPACE", "").strip() or "default"
    is_of_server = "," in name or any(os.environ.get(variable, "").strip() for variable in OF_SERVER)
    if name == "default" or (uses_shared_url and not is_of_server):
        return name
    _warn_once(name)
    return "default"


@functools.cache
def _warn_once(name: str) -> None:
    warnings.warn(
        f"steadfast-bullmq uses the namespace default, although STEADFAST_NAMESPACE is {name}. "
        "Set STEADFAST_JOBS_NAMESPACE to the namespace of the jobs.",
        RuntimeWarning,
        stacklevel=5,
    )
