# Functions for the `run` scripts of the Python suites: packages, servers and pytest. The servers end with the script.

shared="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
root="$(cd "$shared/../.." && pwd)"
venv="$root/target/venv-wire"
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH="$shared"
# By default, gRPC starts threads in each forked child. They can crash the child before `exec`, and no child needs them.
export GRPC_ENABLE_FORK_SUPPORT=0
"$shared/prepare"
TEMPORAL="$("$shared/temporal")"
export TEMPORAL

servers=()
logs="$(mktemp -d)"
end_servers() {
    for pid in ${servers[@]+"${servers[@]}"}; do
        kill "$pid" 2>/dev/null || true
        wait "$pid" 2>/dev/null || true
    done
    rm -rf "$logs"
}
trap end_servers EXIT

# start_reference PORT: starts the reference without a database file. Its HTTP port is the next one. The settings
# switch on what Steadfast has on by default.
start_reference() {
    local port="$1"
    local callback="http://127.0.0.1:$((port + 1))/namespaces/{{.NamespaceName}}/nexus/callback"
    "$TEMPORAL" server start-dev --headless --log-level error \
        -p "$port" --http-port "$((port + 1))" \
        --dynamic-config-value frontend.WorkflowPauseEnabled=true \
        --dynamic-config-value history.enableStandaloneActivityOperatorCommands=true \
        --dynamic-config-value nexusoperation.enableStandalone=true \
        --dynamic-config-value frontend.WorkflowTimeSkippingEnabled=true \
        --dynamic-config-value "component.nexusoperations.callback.endpoint.template=\"$callback\"" \
        >"$logs/reference" 2>&1 &
    servers+=($!)
}

# start_ours PORT: builds Steadfast and starts it without a database file. Its HTTP port is the next one.
start_ours() {
    (cd "$root" && cargo build --quiet --package steadfast)
    "$root/target/debug/steadfast" dev --in-memory --port "$1" --http-port "$(($1 + 1))" \
        --dynamic-config-value frontend.WorkflowTimeSkippingEnabled=true >"$logs/ours" 2>&1 &
    servers+=($!)
}

# wait_for ADDRESS: waits until the server is ready.
wait_for() {
    STEADFAST_ADDRESS="$1" "$venv/bin/python" "$shared/wait_for_server.py"
}

# start_both PORT: starts both servers on the four ports from this one, unless their addresses are set. Then sets the
# addresses.
start_both() {
    if [[ -z "${REFERENCE_ADDRESS:-}" ]]; then
        start_reference "$1"
        REFERENCE_ADDRESS="127.0.0.1:$1"
    fi
    if [[ -z "${STEADFAST_ADDRESS:-}" ]]; then
        start_ours "$(($1 + 2))"
        STEADFAST_ADDRESS="127.0.0.1:$(($1 + 2))"
        STEADFAST_HTTP_ADDRESS="127.0.0.1:$(($1 + 3))"
    fi
    wait_for "$REFERENCE_ADDRESS"
    wait_for "$STEADFAST_ADDRESS"
}

# run_pytest ARGUMENT...: runs the tests in the working folder on a running server, or with --reference on the
# reference.
run_pytest() {
    local argument arguments=() port="${WIRE_REFERENCE_PORT:-17410}"
    for argument in "$@"; do
        if [[ "$argument" == "--reference" ]]; then export WIRE_REFERENCE=yes; else arguments+=("$argument"); fi
    done
    if [[ ${#arguments[@]} -eq 0 ]]; then arguments=(-n 8 -m "not slow"); fi
    if [[ -n "${WIRE_REFERENCE:-}" && -z "${STEADFAST_ADDRESS:-}" ]]; then
        start_reference "$port"
        export STEADFAST_ADDRESS="127.0.0.1:$port"
    fi
    wait_for "${STEADFAST_ADDRESS:-127.0.0.1:7233}"
    "$venv/bin/pytest" "${arguments[@]}"
}
