# shellcheck shell=bash
# How ./run compiles and starts Go.

check_runtime() {
    # This also fails if Go is older than go.mod demands and cannot fetch a newer version.
    go list -m >/dev/null 2>&1 || fail "this project needs Go 1.26 or newer: see https://go.dev/dl"
}

install_and_compile() {
    [[ -d .steadfast/bin ]] || echo "Downloading and compiling the packages (once) ..."
    supervise go build -buildvcs=false -o .steadfast/bin/ ./cmd/... || fail "the code does not compile"
}

exec_worker() { exec .steadfast/bin/worker; }
exec_starter() { exec .steadfast/bin/start; }
exec_test() { exec go test -count=1 -timeout=2m .; }
test_starts_server() { false; }
