# shellcheck shell=bash disable=SC2034
# What ./run must know about a workflow: its page in the web UI, and the server's port that it uses.
kind=workflow page=workflows service=grpc

check_settings() { :; }
