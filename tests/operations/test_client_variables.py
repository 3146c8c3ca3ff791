"""The variables with which the command line finds its server (docs/reference/client-variables.md)."""

import pytest
from shell import Shell

ADD = ("job", "add", "mail", "welcome")


@pytest.fixture
def shell(ours):
    """Has only Steadfast's names."""
    shell = Shell(ours)
    shell.env = {name.replace("TEMPORAL_", "STEADFAST_"): value for name, value in shell.env.items()}
    return shell


def warnings(shell, *arguments, **more):
    return [line for line in shell.run(*arguments, **more)[1].splitlines() if line.startswith("warning:")]


@pytest.mark.parametrize("empty", [(), ("TEMPORAL_ADDRESS", "TEMPORAL_NAMESPACE", "TEMPORAL_API_KEY")])
def test_steadfasts_names_are_enough(shell, ours, empty):
    assert not warnings(shell, *ADD, **dict.fromkeys(empty, ""))
    assert Shell(ours).counts("mail") == {"waiting": 1}


def test_temporals_names_come_first(shell, theirs):
    other = Shell(theirs)
    same_server = theirs.server.address.replace("127.0.0.1", "localhost")
    address, namespace = warnings(shell, *ADD, **other.env, STEADFAST_ADDRESS=same_server)
    assert f"address {theirs.server.address}, although STEADFAST_ADDRESS" in address
    assert f"namespace {theirs.namespace}, although STEADFAST_NAMESPACE" in namespace
    assert other.counts("mail") == {"waiting": 1}


def test_a_flag_decides_without_a_warning(shell, ours):
    assert not warnings(shell, *ADD, "-n", ours.namespace, STEADFAST_NAMESPACE="other", STEADFAST_JOBS_NAMESPACE="third")
    assert shell.counts("mail") == {"waiting": 1}


@pytest.mark.parametrize("variables", [{"STEADFAST_NAMESPACE": "a,b"}, {"STEADFAST_IP": "127.0.0.1"}, {"STEADFAST_IN_MEMORY": "true"}])
def test_the_list_of_a_server_is_not_followed(shell, secured, variables):
    key = secured.admin.create_key("default:read").secret
    [warning] = warnings(shell, "job", "queues", STEADFAST_API_KEY=key, **variables)
    assert "namespace default, although STEADFAST_NAMESPACE" in warning


def test_only_commands_for_jobs_warn_of_the_namespace_of_jobs(shell):
    [warning] = warnings(shell, *ADD, STEADFAST_JOBS_NAMESPACE="other")
    assert "STEADFAST_JOBS_NAMESPACE is other" in warning
    assert not warnings(shell, "workflow", "list", STEADFAST_JOBS_NAMESPACE="other")


def test_the_help_does_not_show_the_key(shell, ours):
    assert ours.secret not in shell.text("job", "add", "--help")


def test_an_empty_variable_means_the_default(shell, secured):
    key = secured.admin.create_key("default:read").secret
    assert not warnings(shell, "job", "queues", STEADFAST_API_KEY=key, STEADFAST_NAMESPACE="")


def test_an_empty_namespace_of_temporal_is_refused(shell):
    error = shell.error(*ADD, STEADFAST_NAMESPACE="", TEMPORAL_NAMESPACE="")
    assert "TEMPORAL_NAMESPACE is empty" in error


def test_health_says_that_it_does_not_follow_the_url(shell, secured):
    health = ("health", "--http-port", secured.ports[1])
    assert "not STEADFAST_URL" in warnings(shell, *health, STEADFAST_URL="http://127.0.0.1:1")[0]
    assert not warnings(shell, *health, STEADFAST_URL=f"http://{secured.http_address}")
