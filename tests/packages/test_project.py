"""The script `run` of a project that the packed program writes."""

from user import passes


def test_run_ends_when_its_own_server_dies(user, program):
    passes(user.run(program, "init", "--kind", "job", "--language", "python"))
    with (user.folder / "scripts/language.sh").open("a") as script:
        script.write("""
            install_and_compile() { :; }
            exec_worker() { exec sleep 600; }
            exec_starter() { kill -KILL "$server" && exec sleep 600; }
        """)
    result = user.run("./run", env={"STEADFAST_URL": "http://127.0.0.1:0", "RUN_TIMEOUT": "20"})
    assert result.returncode == 1
    assert "run: the server has ended; its log is" in result.stderr
