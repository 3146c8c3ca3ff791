# shellcheck shell=bash
# How ./run installs and starts Python.

python=python3
if [[ -x .venv/bin/python ]]; then python=.venv/bin/python; fi

check_runtime() {
    local needed="this project needs Python 3.10 or newer"
    command -v "$python" >/dev/null || fail "$needed: see https://www.python.org"
    "$python" -c 'import sys; sys.exit(sys.version_info < (3, 10))' ||
        fail "$needed, and this is $("$python" --version): see https://www.python.org"
}

install_and_compile() {
    if cmp -s requirements.txt .venv/.installed; then return; fi
    echo "Installing the packages (once) ..."
    # A .venv that uv has made has no pip.
    [[ -x .venv/bin/pip3 ]] || supervise "$python" -m venv .venv >/dev/null ||
        fail "Python cannot make a .venv with pip; on Debian and Ubuntu: apt-get install python3-venv"
    supervise .venv/bin/python -m pip install --no-user --quiet --disable-pip-version-check --no-compile -r requirements.txt ||
        fail "pip could not install the packages"
    cp requirements.txt .venv/.installed
}

exec_worker() { exec .venv/bin/python -u worker.py; }
exec_starter() { exec .venv/bin/python -u start.py; }
exec_test() { exec .venv/bin/python -m pytest --quiet; }
test_starts_server() { [[ ${kind-} == workflow ]]; }
