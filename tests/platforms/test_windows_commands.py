"""The commands of the program for Windows, under Wine."""

import json

import pytest
from wine import EXE, windows_path

pytestmark = pytest.mark.nightly
DATA = {"to": "Zoë 日本"}


def add_job(terminal):
    terminal.run(EXE, "job", "add", "mail", "welcome", json.dumps(DATA, ensure_ascii=False))


def jobs_in(terminal, database):
    with terminal.serve(database):
        return [job["data"] for job in json.loads(terminal.run(EXE, "job", "list", "mail", "-o", "json"))]


@pytest.mark.parametrize("form", [r".\日本 #1\a b.db", "日本 #1/a b.db", r"{}\日本 #1\a b.db", r"\\?\{}\日本 #1\a b.db"])
def test_each_form_of_a_path_names_the_same_database(terminal, form):
    file = terminal.folder / "日本 #1/a b.db"
    file.parent.mkdir()
    with terminal.serve(form.format(windows_path(terminal.folder))):
        add_job(terminal)
    assert file.exists()
    assert jobs_in(terminal, file) == [DATA]


def test_a_backup_of_a_running_server_is_restored(terminal):
    backup = terminal.folder / "monday's backup.db"
    restore = [EXE, "restore", backup, "-f", "steadfast.db", "--replace"]
    with terminal.serve():
        add_job(terminal)
        terminal.run(EXE, "backup", backup, "-f", "steadfast.db")
        add_job(terminal)
        terminal.run(*restore, code=1)
    terminal.run(*restore)
    assert jobs_in(terminal, "steadfast.db") == [DATA]


def test_an_export_is_imported(terminal):
    with terminal.serve():
        add_job(terminal)
    (terminal.folder / "steadfast.exe").symlink_to(EXE)
    terminal.run("cmd", "/c", "steadfast export -f steadfast.db >export")
    terminal.run("cmd", "/c", "steadfast import -f copy.db <export")
    assert jobs_in(terminal, "copy.db") == [DATA]


def test_the_client_commands_reach_the_server(terminal):
    with terminal.serve():
        terminal.run(EXE, "status")
        terminal.run(EXE, "workflow", "start", "order", "--task-queue", "orders", "--id", "order-7")
        terminal.run(EXE, "workflow", "signal", "order-7", "approve")
        assert "approve" in terminal.run(EXE, "workflow", "show", "order-7")
        assert "orders" in terminal.run(EXE, "why", "order-7")
        (terminal.folder / "event.json").write_bytes(b'{\r\n"order": 7\r\n}\r\n')
        terminal.run(EXE, "event", "send", "order/paid", "-f", r".\event.json")
        assert "order/paid" in terminal.run(EXE, "event", "list")
    assert "no server answers" in terminal.run(EXE, "workflow", "list", code=1)


def test_the_doctor_checks_a_database(terminal):
    doctor = [EXE, "doctor", "--headless", "--db-filename", "steadfast.db", *terminal.port_flags]
    with terminal.serve():
        add_job(terminal)
    assert "steadfast.db" in terminal.run(*doctor)
    (terminal.folder / "notes.txt").write_text("This is no database.\n" * 100)
    terminal.run(EXE, "doctor", "--headless", "--db-filename", "notes.txt", *terminal.port_flags, code=1)


def test_cron_is_refused(terminal):
    (terminal.folder / "crontab").write_text("* * * * * echo hello\n")
    assert "Windows" in terminal.run(EXE, "cron", "crontab", code=1)


def test_init_writes_a_project_for_both_shells(terminal):
    assert "run.cmd" in terminal.run(EXE, "init", r"new\my project", "--kind", "steps")
    for name in ("run", "run.cmd", "vendor/steadfast-workflows/src/index.ts"):
        assert (terminal.folder / "new/my project" / name).is_file()
