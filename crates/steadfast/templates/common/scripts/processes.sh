# shellcheck shell=bash
# Starts programs for ./run, and ends them when it ends.

children=()

fail() {
    echo "run: $*" >&2
    exit "${failure_code:-1}"
}

is_running() { kill -0 "$1" 2>/dev/null; }

# spawn COMMAND...: starts it in a process group of its own, so that its children can be ended with it. Its id is in $!.
spawn() {
    set -m
    "$@" </dev/null &
    set +m
    children=("$!" ${children[@]+"${children[@]}"})
}

# supervise COMMAND...: runs it to its end, and returns its exit code.
supervise() {
    local code=0
    spawn "$@"
    wait "$!" || code=$?
    stop_newest
    return "$code"
}

# wait_for_end PID SECONDS: fails if the process still runs after this time.
wait_for_end() {
    local tenths
    for ((tenths = 0; tenths < $2 * 10; tenths++)); do
        is_running "$1" || return 0
        sleep 0.1
    done
    return 1
}

# Ends what `spawn` has started last, and forgets its id, which the system may give out again.
stop_newest() {
    local child=${children[0]}
    if kill -TERM -- "-$child"; then
        wait_for_end "$child" 10 || true
        kill -KILL -- "-$child" || true
        wait "$child" || true
    fi 2>/dev/null
    children=("${children[@]:1}")
}

# The server is the oldest, so a worker can still report to it.
stop_all() {
    while [[ -n ${children[0]-} ]]; do stop_newest; done
}

# A second Ctrl-C must not cut the cleanup short.
trap 'trap "" HUP INT TERM; stop_all' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
