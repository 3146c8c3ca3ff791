"""The configuration file (docs/reference/configuration.md)."""

import re

import pytest
from programs import ROOT, Process, get, own_ip, passes, steadfast

SECRET = "hunter2"


@pytest.fixture
def run(tmp_path):
    """Runs a command in a folder whose s.toml has this text."""

    def run(text, *arguments, env=None):
        (tmp_path / "s.toml").write_text(text)
        return steadfast(*(arguments or ["dev", "--config", "s.toml"]), env=env, cwd=tmp_path)

    return run


def test_a_flag_overrides_a_variable_which_overrides_the_file(tmp_path):
    ip = own_ip()
    (tmp_path / "s.toml").write_text(f"""
        db-filename = "app.db"
        ip = "{ip}"
        http-port = 7001
        ui-port = 7002
        metrics-port = 7_003
        namespace = ["one", "two"]
        headless = true
        auth = true
        admin-password = "{SECRET}-{SECRET}"
        alert-webhook = "http://127.0.0.1:1/{SECRET}"
        log-config = true

        [dynamic-config-value]
        limit.maxIDLength = 255
        "frontend.httpAllowedHosts" = ["{ip}*"]
    """)
    env = {"STEADFAST_CONFIG": "s.toml", "STEADFAST_HTTP_PORT": "7011", "STEADFAST_UI_PORT": "7012"}
    env |= {"STEADFAST_HEADLESS": "false", "STEADFAST_ADMIN_KEY": "k" * 20}
    # Kubernetes sets this for a Service called steadfast.
    env |= {"STEADFAST_METRICS_PORT": "tcp://10.0.0.7:9090"}
    with Process(["start", "--http-port", "7021", "-n", "three"], env, tmp_path) as server:
        server.wait_until(lambda: get(ip, 7021, "/readyz") == 200)
        ports = (7001, 7002, 7003, 7011, 7012)
        assert [port for port in ports if get(ip, port, "/healthz")] == [7003, 7012]
        found = [get(ip, 7021, f"/api/v1/namespaces/{name}", key="k" * 20) for name in ("one", "three")]
        assert found == [404, 200]
        server.wait_until(lambda: "id_length_max: 255" in server.output() and "first admin" in server.output())
        assert SECRET not in server.output()
    assert (tmp_path / "app.db").exists()


@pytest.mark.parametrize(
    "text, error",
    [
        ("\n\nprot = 1", "s.toml:3: unknown key prot; did you mean port?"),
        ("http_port = 1", "s.toml:1: unknown key http_port; did you mean http-port?"),
        ("namespaces = []", "s.toml:1: unknown key namespaces; did you mean namespace?"),
        (f"admin-pasword = '{SECRET}'", "s.toml:1: unknown key admin-pasword; did you mean admin-password?"),
        ("[tls]\ncert_file = 'a'", "s.toml:1: unknown key tls; did you mean tls-cert-file, without a table?"),
        ("config = 'other.toml'", "s.toml:1: unknown key config; the keys are the flags in steadfast start"),
        ("auth = true\nreset-admin = true", "s.toml:2: reset-admin would reset the admin at every start"),
        ("port = '7233'", "s.toml:1: port must be an integer, without quotes"),
        ("auth = 'yes'", "s.toml:1: auth must be true or false"),
        (f"store = ['{SECRET}']", "s.toml:1: store must be one string"),
        ("namespace = [\n'a',\n5]", "s.toml:3: namespace must be a string, or an array of strings"),
        ("port = 99999", "s.toml:1: port has an invalid value: 99999 is not in 0..=65535"),
        (f"ip = '{SECRET}'", "s.toml:1: ip has an invalid value: not an IP address"),
        ("log-format = 'jsn'", "s.toml:1: log-format has an invalid value: must be one of text, json, pretty; did you mean json?"),
        ("store = ''", "s.toml:1: store has an empty value"),
        (f"auth = true\nstore = postgres://me:{SECRET}@db", "s.toml:2: store: not valid TOML"),
        (f"admin-key = '{SECRET}", "s.toml:1: admin-key: not valid TOML"),
        ("port = 1\nport = 2", "s.toml:2: port: not valid TOML: duplicate key"),
        ("[search-attribute]\nA = 'Number'", "s.toml:2: search-attribute has an invalid value: Number is not a type"),
        (f"[dynamic-config-value]\nstore = '{SECRET}'", "s.toml:2: store is in the table [dynamic-config-value]"),
        ("\ntls-cert-file = 'a'", "s.toml:2: tls-cert-file needs tls-key-file"),
        ("in-memory = true\ndb-filename = 'a'", "choose one (s.toml:1 sets in-memory, s.toml:2 sets db-filename)"),
        # The start finds these, after the file has been read.
        (f"\nstore = 'mysql://me:{SECRET}@db'", "(s.toml:2 sets store)"),
        (f"auth = true\nadmin-key = '{SECRET}'", "(s.toml:2 sets admin-key)"),
        ("[dynamic-config-value]\nlimit.blobSize.error = 1\nlimit.maxIDLength = 'x'", "(s.toml:3 sets dynamic"),
        ("tls-cert-file = 'a'\ntls-key-file = 'b'", "(s.toml:1 sets tls-cert-file)"),
    ],
)
def test_a_mistake_stops_the_start_with_one_line(run, tmp_path, text, error):
    result = run(text)
    assert (result.returncode, result.stdout) == (1, "")
    [line] = result.stderr.splitlines()
    assert error in line and SECRET not in line
    assert [file.name for file in tmp_path.iterdir()] == ["s.toml"]


def test_a_file_that_is_no_configuration_is_refused():
    for file, why in (("/nowhere.toml", "cannot be read"), ("/dev/zero", "is larger than 1 MiB")):
        assert f"error: --config: {file} {why}" in steadfast("start", "--config", file).stderr
    assert "STEADFAST_CONFIG has an empty value" in steadfast("start", env={"STEADFAST_CONFIG": ""}).stderr


def test_the_file_does_not_hide_a_wrong_variable(run):
    assert "STEADFAST_PORT" in run("port = 1", env={"STEADFAST_PORT": "x"}).stderr


def test_a_flag_may_need_a_setting_of_the_file(run):
    result = run("tls-key-file = 'b'", "dev", "--tls-cert-file", "a", "--config", "s.toml")
    assert "--tls-cert-file" in result.stderr and "cannot be read" in result.stderr


def test_other_commands_take_the_keys_that_they_have(run):
    text = "port = 0\nauth = true\nstore = 'postgres://127.0.0.1:1/app'"
    assert "(s.toml:3 sets store)" in run(text, "migrate", "--config", "s.toml").stderr
    assert "s.toml:1: unknown key" in run("prot = 1", "migrate", "--config", "s.toml").stderr
    assert "s.toml:1: unknown key" in run("prot = 1", "alerts", "test", "--config", "s.toml").stderr
    report = run("port = 0\ndb-filename = 'app.db'", "doctor", env={"STEADFAST_CONFIG": "s.toml"}).stdout
    assert "app.db" in report and "STEADFAST_CONFIG" not in report
    passes(run("prot = 1", "runbook", env={"STEADFAST_CONFIG": "s.toml"}))
    passes(run("prot = 1", "start", "--config", "s.toml", "--help"))


def test_the_example_of_the_documentation_is_valid(run):
    [example] = re.findall(r"```toml\n(.*?)```", (ROOT / "docs/reference/configuration.md").read_text(), re.DOTALL)
    # The server says this only about a file whose keys and values are all valid.
    assert "exclude each other" in run(example, "dev", "--config", "s.toml", "--in-memory").stderr
