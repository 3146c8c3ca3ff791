"""The projects follow Steadfast's names for the address, the namespace and the key (docs/reference/client-variables.md)."""

import pytest
from projects import RESULT, TEMPLATES, Project, Script


def renamed(variables):
    """Moves the values to Steadfast's names, and leaves Temporal's empty."""
    return dict.fromkeys(variables, "") | {name.replace("TEMPORAL_", "STEADFAST_"): value for name, value in variables.items()}


@pytest.mark.parametrize(("language", "kind"), TEMPLATES)
def test_they_are_enough_with_and_without_the_script(tmp_path, secured, language, kind):
    project = Project.create(tmp_path, language, kind).with_packages()
    variables = renamed(secured)
    assert "/namespaces/shop/" in project.run(**variables)

    def by_hand(name):
        command = ["node", f"dist/{name}.js"] if language == "typescript" else [".venv/bin/python", "-u", f"{name}.py"]
        return Script(command, variables | {"TEMPORAL_TLS": "false"}, cwd=project.folder)

    with by_hand("worker") as worker:
        if kind == "function":
            worker.prints("is ready")
        with by_hand("start") as starter:
            assert RESULT in starter.ends(0)


@pytest.mark.parametrize(
    ("variables", "used"),
    [
        ({"STEADFAST_NAMESPACE": "shop"}, "shop"),
        ({"STEADFAST_NAMESPACE": "shop", "TEMPORAL_NAMESPACE": "first"}, "first"),
        ({"STEADFAST_NAMESPACE": "shop,billing"}, "default"),
        ({"STEADFAST_NAMESPACE": "shop", "STEADFAST_IP": "127.0.0.1"}, "default"),
    ],
)
def test_the_script_starts_a_server_with_the_namespace(tmp_path, variables, used):
    project = Project.create(tmp_path, "python", "workflow").with_packages()
    project.variables = renamed(project.variables)
    output = project.run(**variables)
    assert RESULT in output and f"Started a server at {project.variables['STEADFAST_ADDRESS']}" in output
    assert (f"namespace {used}, although STEADFAST_NAMESPACE" in output) == (used != "shop")
    with project.start("server", **variables) as server:
        server.prints(f"/namespaces/{used}/")
