# shellcheck shell=bash
# Finds the server for ./run, or starts one.

server=
server_log=.steadfast/server.log
ui_port=
address_variable=STEADFAST_ADDRESS

# Leaves the address, the namespace and the key under Temporal's names, which the project's code reads first.
read_variables() {
    local namespace=${STEADFAST_NAMESPACE-}
    local of_server=${STEADFAST_IP-}${STEADFAST_CONFIG-}${STEADFAST_STORE-}${STEADFAST_DB_FILENAME-}${STEADFAST_IN_MEMORY-}
    # For a server, the variable lists the namespaces to create.
    if [[ $namespace == *,* || -n $of_server ]]; then namespace=; fi
    export TEMPORAL_NAMESPACE=${TEMPORAL_NAMESPACE:-${namespace:-default}}
    if [[ -n ${STEADFAST_NAMESPACE-} && $STEADFAST_NAMESPACE != "$TEMPORAL_NAMESPACE" ]]; then
        echo "warning: this project uses the namespace $TEMPORAL_NAMESPACE, although STEADFAST_NAMESPACE is $STEADFAST_NAMESPACE;" \
            "TEMPORAL_NAMESPACE chooses one" >&2
    fi
    if [[ -n ${TEMPORAL_ADDRESS-} ]]; then
        address_variable=TEMPORAL_ADDRESS
    elif [[ -n ${STEADFAST_ADDRESS-} ]]; then
        export TEMPORAL_ADDRESS=$STEADFAST_ADDRESS
    fi
    if [[ -z ${TEMPORAL_API_KEY-} && -n ${STEADFAST_API_KEY-} ]]; then export TEMPORAL_API_KEY=$STEADFAST_API_KEY; fi
}

# Sets STEADFAST_BINARY. `steadfast init` has left a link to itself.
find_program() {
    STEADFAST_BINARY=$(command -v steadfast || echo "$PWD/.steadfast/steadfast")
    [[ -x $STEADFAST_BINARY ]] || fail "the command steadfast is not on the PATH; install Steadfast first"
    export STEADFAST_BINARY
}

# split_address ADDRESS: sets host and port from HOST:PORT or a URL.
split_address() {
    local pattern='^(https?://)?(\[[0-9a-fA-F:]+\]|[^]:/[ ]+)(:([0-9]{1,5}))?(/.*)?$'
    [[ $1 =~ $pattern ]] || return 1
    host=${BASH_REMATCH[2]#[}
    host=${host%]}
    port=${BASH_REMATCH[4]}
    case $1 in
    https://*) port=${port:-443} ;;
    http://*) port=${port:-80} ;;
    esac
    [[ -n $port ]]
}

is_loopback() { [[ $1 == localhost || $1 == ::1 || $1 =~ ^127(\.[0-9]+){3}$ ]]; }

connect() { exec 2>/dev/null 3<>"/dev/tcp/$1/$2"; }

# answers HOST PORT
answers() {
    local code=1
    spawn connect "$1" "$2"
    if wait_for_end "$!" 5 && wait "$!"; then code=0; fi
    stop_newest
    return "$code"
}

# The address that the server has printed as "gRPC", "HTTP" or "Web UI".
address_of() { sed -n "s/^$1: *\([^ ]*\).*/\1/p" "$server_log"; }

exec_server() { exec "$STEADFAST_BINARY" dev --output text "$@" >>"$server_log" 2>&1; }

# start_server FLAG...
start_server() {
    local deadline=$((SECONDS + 60))
    : >"$server_log"
    spawn exec_server "$@"
    server=$!
    until [[ -n $(address_of HTTP) ]]; do
        is_running "$server" || fail "the server did not start: $(grep -m 1 -i error "$server_log" || tail -n 1 "$server_log")" \
            "(here, $address_variable and STEADFAST_URL choose its ports)"
        ((SECONDS < deadline)) || fail "the server is not ready after a minute; its log is $PWD/$server_log"
        sleep 0.1
    done
}

start_test_server() {
    server_log=.steadfast/test-server.log
    start_server --in-memory --headless --port 0 --http-port 0
    TEMPORAL_ADDRESS=$(address_of gRPC)
    STEADFAST_URL=$(address_of HTTP)
    export TEMPORAL_ADDRESS STEADFAST_URL
}

# choose_port ADDRESS DEFAULT: prints the port of an address that the user has named. Without one, it prints the default, or
# 0, which means any free port, if that is taken or the server's other ports are not the usual ones.
choose_port() {
    local host port
    if split_address "$1" && is_loopback "$host"; then
        echo "$port"
    elif [[ -n ${TEMPORAL_ADDRESS-}${STEADFAST_URL-} ]] || (connect 127.0.0.1 "$2"); then
        echo 0
    else
        echo "$2"
    fi
}

# start_own_server HOST
start_own_server() {
    find_program
    ui_port=${STEADFAST_UI_PORT:-$(choose_port '' 8233)}
    start_server --db-filename .steadfast/steadfast.db --namespace "$TEMPORAL_NAMESPACE" --ip "${1/localhost/127.0.0.1}" \
        --port "$grpc_port" --http-port "$http_port" --ui-port "$ui_port"
}

# use_server grpc|http: makes sure that a server answers at the address that the project needs.
use_server() {
    local name address form host port grpc_port http_port
    case $1 in
    grpc) name=$address_variable form=127.0.0.1:7233 ;;
    http) name=STEADFAST_URL form=http://127.0.0.1:7243 ;;
    esac
    address=${!name:-$form}
    if ! split_address "$address" || [[ $1 == http && $address != *://* || $1 == grpc && $address == */* ]]; then
        fail "$name must look like $form, not \"$address\""
    fi
    # With an API key, Temporal's SDKs expect TLS, which a server on this machine seldom has.
    if is_loopback "$host" && [[ -n ${TEMPORAL_API_KEY-} && -z ${!TEMPORAL_TLS*} ]]; then export TEMPORAL_TLS=false; fi
    if answers "$host" "$port"; then
        echo "Using the server at $address."
    elif is_loopback "$host" && [[ $address != https://* ]]; then
        grpc_port=$(choose_port "${TEMPORAL_ADDRESS-}" 7233)
        http_port=$(choose_port "${STEADFAST_URL-}" 7243)
        printf -v "$1_port" %s "$port"
        start_own_server "$host"
        echo "Started a server at $address."
    else
        fail "no server answers at $address; start it, or unset $name to get one on this machine"
    fi
}

# Asks a server that was already running for the address of its web UI. Prints nothing if that is not possible.
ask_for_ui() {
    local url=${STEADFAST_URL:-http://127.0.0.1:7243} about host port
    # That HTTP port may belong to another server.
    if [[ -z ${STEADFAST_URL-} && ${TEMPORAL_ADDRESS:-127.0.0.1:7233} != 127.0.0.1:7233 ]]; then return; fi
    about=$(curl --silent --max-time 3 --header @- "${url%/}/api/v1/server" 2>/dev/null \
        <<<"${TEMPORAL_API_KEY:+Authorization: Bearer $TEMPORAL_API_KEY}") || return 0
    if [[ $about =~ \"uiUrl\":\"([^\"]+) ]]; then
        echo "${BASH_REMATCH[1]%/}"
    elif [[ $about =~ \"uiAddress\":\"[^\"]*:([0-9]+) ]]; then
        port=${BASH_REMATCH[1]} host=${url#*://}
        host=${host%%/*}
        echo "${url%%:*}://${host%:*}:$port"
    fi
}

# where_to_look PAGE
where_to_look() {
    local ui path=/namespaces/$TEMPORAL_NAMESPACE/$1
    if [[ -n $server ]]; then ui=$(address_of 'Web UI'); else ui=$(ask_for_ui); fi
    if [[ -z $server ]] || is_running "$server"; then
        echo "In the server's web UI: $ui$path"
    else
        printf 'The server has stopped, and has kept its data. To see it in the web UI, run: %q server\n' "$0"
        if [[ $ui_port != 0 && -n $ui ]]; then echo "Then open $ui$path"; fi
    fi
}
