# shellcheck shell=bash disable=SC2034
# What ./run must know about a job: its page in the web UI, and the server's port that it uses.
kind=job page=job-queues/greetings service=http

check_settings() { :; }
