# shellcheck shell=bash
# The start of each script that packs a client: it reads the argument FOLDER, and makes a folder `stage` with the licence in it.

if [[ $# -ne 1 ]]; then
    echo "usage: $0 FOLDER" >&2
    exit 2
fi
mkdir -p "$1"
folder="$(CDPATH='' cd -- "$1" && pwd)"
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"
stage="$(mktemp -d)"
trap 'rm -rf "$stage"' EXIT
umask 022
cp "$root/LICENSE" "$stage/"

# need PROGRAM MESSAGE
need() {
    command -v "$1" >/dev/null || { echo "$2" >&2 && exit 1; }
}

npm_pack() {
    local name
    name="$(npm pack "$stage" --ignore-scripts --loglevel error --pack-destination "$folder")"
    echo "$folder/$name"
}
