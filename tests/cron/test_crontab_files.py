"""`steadfast cron --check`, and files that must not start."""

import json
import re
from pathlib import Path

import pytest
from crontabs import steadfast

TEXT = "# Größe\nCRON_TZ=Europe/Berlin\n# steadfast: name=backup attempts=3\n30 2 * * * backup\n"


def check(folder, content, *flags, zone="UTC"):
    (folder / "crontab").write_bytes(content)
    return steadfast("cron", folder / "crontab", "--check", "--from", "2027-03-27T00:00:00Z", *flags, env={"TZ": zone})


def test_a_file_means_the_same_however_it_was_saved(tmp_path):
    texts = [TEXT.replace("\n", "\r\n"), TEXT.replace("\n", "\r"), TEXT.replace(" ", "\t"), TEXT.strip()]
    for content in [*map(str.encode, texts), *map(TEXT.encode, ["utf-8-sig", "utf-16", "latin-1"])]:
        [line] = json.loads(check(tmp_path, content, "-o", "json").stdout)["lines"]
        assert (line["line"], line["command"], line["options"]) == (4, "backup", {"name": "backup", "attempts": "3"})
        assert line["nextTimes"] == ["2027-03-27T01:30:00Z", "2027-03-28T01:00:00Z", "2027-03-29T00:30:00Z"]


def test_times_are_in_the_zone_of_the_machine_and_what_has_no_effect_is_named(tmp_path):
    done = check(tmp_path, b"MAILTO=ada\nTZ=UTC\n30 2 * * * a\n0 0 31 2 * b\n", zone="Asia/Tokyo")
    assert done.returncode == 0
    assert "every day at 02:30" in done.stdout
    assert "Sun 2027-03-28 02:30:00 JST" in done.stdout
    assert re.findall(r"warning: .*, line (\d): (\w+)", done.stderr) == [("2", "TZ"), ("4", "these")]


def test_what_a_command_will_not_do_as_meant_is_named(tmp_path):
    rows = [
        "@daily test -x a && a",
        "# steadfast: exit-codes=0,1",
        "@daily flock -n lock a",
        "@daily rm -r $CACHE/old $HOME/$TZ",
        "# steadfast: env=*",
        "@daily echo $TZ",
        "@daily sleep $((RANDOM % 600))",
        r"@daily date +\%F",
    ]
    done = check(tmp_path, "\n".join(rows).encode())
    warnings = re.findall(r"warning: .*, line (\d): .*?(exit-codes=0,1|\$\w+|first %)", done.stderr)
    assert (done.returncode, warnings) == (0, [("1", "exit-codes=0,1"), ("4", "$CACHE"), ("4", "$TZ"), ("7", "first %")])


def test_a_shell_that_does_not_exist_is_named(tmp_path):
    done = check(tmp_path, b"SHELL=/bin/sh\n@daily a\nSHELL=/bin/no-such-shell\n@daily b\n@daily c\n")
    assert re.findall(r"warning: .*, line (\d): SHELL", done.stderr) == ["4"]


def test_a_user_column_needs_its_flag(tmp_path):
    assert "--system" in check(tmp_path, b"@daily root /bin/true\n").stderr
    [line] = json.loads(check(tmp_path, b"@daily root /bin/true\n", "--system", "-o", "json").stdout)["lines"]
    assert (line["user"], line["command"]) == ("root", "/bin/true")


def test_a_missing_program_may_have_the_name_of_a_user(tmp_path):
    done = check(tmp_path, b"@daily nobody -s hello\n@daily nobody everything\n@daily nobody sh job\n")
    assert re.findall(r"(warning|error): .*, line (\d)", done.stderr) == [("warning", "2"), ("error", "3")]


@pytest.mark.parametrize("command", ["check", "cron", "dev"])
def test_all_wrong_lines_are_named_and_nothing_starts(cron, command):
    path = cron.write("61 * * * * a\n@daily b\n# steadfast: atempts=2\n@daily c\n")
    words = {"check": ["cron", "--check"], "cron": ["cron", *cron.flags], "dev": ["dev", "--in-memory", "--port", "0", "--cron"]}
    done = steadfast(*words[command], path)
    assert (done.returncode, re.findall(r", line (\d):", done.stderr), cron.ids()) == (1, ["1", "3"], [])


def test_the_crontab_of_the_guide_is_right(tmp_path):
    guide = (Path(__file__).parents[2] / "docs/migrate/from-cron.md").read_bytes()
    done = check(tmp_path, re.search(rb"```crontab\n(.*?)```", guide, re.DOTALL)[1])
    assert (done.returncode, done.stderr) == (0, "")
    assert re.findall(r"timeout=(\w+)", done.stdout) == ["2h", "10m"]
