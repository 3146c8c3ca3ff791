"""A checkout with the line ends of Git for Windows."""

from programs import passes, tool


def test_autocrlf_changes_no_script_and_no_fixture(tmp_path):
    passes(tool("git", "clone", "--quiet", "--shared", "--config", "core.autocrlf=true", ".", tmp_path))
    files = [line.split() for line in passes(tool("git", "-C", tmp_path, "ls-files", "--eol")).splitlines()]
    assert [name for stored, written, *_, name in files if stored[2:] != written[2:]] == []
    passes(tool("git", "-C", tmp_path, "add", "--renormalize", "."))
    assert passes(tool("git", "-C", tmp_path, "status", "--short")) == ""
