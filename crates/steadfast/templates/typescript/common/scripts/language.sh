# shellcheck shell=bash
# How ./run installs, compiles and starts TypeScript.

check_runtime() {
    local needed="this project needs Node.js 20.3 or newer, with npm"
    { command -v node && command -v npm; } >/dev/null || fail "$needed: see https://nodejs.org"
    node -e 'const [a, b] = process.versions.node.split("."); process.exit(a * 1000 + +b >= 20003 ? 0 : 1)' ||
        fail "$needed, and this is $(node --version): see https://nodejs.org"
}

install_and_compile() {
    if ! cmp -s package.json node_modules/.installed; then
        echo "Installing the packages (once) ..."
        supervise npm install --include=dev --no-fund --no-audit --no-update-notifier --ignore-scripts --loglevel=error >/dev/null ||
            fail "npm could not install the packages"
        cp package.json node_modules/.installed
    fi
    local build
    for build in vendor/*/build.js; do
        [[ ! -f $build ]] || supervise node "$build" || fail "the code in ${build%/*} does not compile"
    done
    supervise node_modules/.bin/tsc || fail "the code does not compile"
}

exec_worker() { exec node --enable-source-maps dist/worker.js; }
exec_starter() { exec node dist/start.js; }
exec_test() { exec node --test --test-reporter=spec dist/*.test.js; }
test_starts_server() { [[ ${kind-} == workflow || ${kind-} == steps ]]; }
