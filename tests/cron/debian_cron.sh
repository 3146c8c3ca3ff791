#!/bin/sh
# Lays FOLDER/root over the system's folders, starts Debian's cron, and then waits. It needs a mount namespace of its own.
#
#   unshare --mount debian_cron.sh FOLDER CRON [VARIABLE=VALUE...]
set -eu
folder=$1 cron=$2
shift 2
for path in etc usr/sbin var/spool; do
    mkdir -p "$folder/root/$path" "$folder/work/$path"
    mount -t overlay -o "lowerdir=/$path,upperdir=$folder/root/$path,workdir=$folder/work/$path" overlay "/$path"
done
mount -t tmpfs none /run
mount --bind "$folder/cron.d" /etc/cron.d
exec env "$@" "$cron" -f
