# shellcheck shell=bash
# Lets only one copy of a `prepare` script run at a time, because suites that run side by side share their packages. The script sources
# this before it changes its folder. The lock is on the script's own file, and ends with its processes, even if they are killed.

exec 9<"${BASH_SOURCE[1]}"
# macOS has no flock.
if command -v flock >/dev/null; then flock 9; else perl -e 'flock STDIN, 2 or die "cannot lock: $!\n"' <&9; fi
