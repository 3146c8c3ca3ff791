# shellcheck shell=bash disable=SC2034
# What ./run must know about a function: its page in the web UI, and the server's port that it uses.
kind=function page=functions service=http

# With access control, the server and the app sign their messages, which an API key cannot do.
check_settings() {
    local create="steadfast access create-key hello-signing --role ${TEMPORAL_NAMESPACE:-default}:write --for signing"
    [[ -z ${TEMPORAL_API_KEY-} || -n ${INNGEST_SIGNING_KEY-} ]] ||
        fail "an app also needs a signing key: export INNGEST_SIGNING_KEY=\$($create)"
}
