# shellcheck shell=bash disable=SC2034
# The start of each script that packs a built program: it reads the arguments PROGRAM TARGET FOLDER, and makes an empty folder `stage`.

if [[ $# -ne 3 ]]; then
    echo "usage: $0 PROGRAM TARGET FOLDER" >&2
    exit 2
fi
program=$1 target=$2 folder=$3
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"

if [[ "$target" == *-windows-* ]]; then
    # It is packed on another system, where it does not run.
    executable=steadfast.exe
    version="$(sed -n 's/^version = "\(.*\)"$/\1/p' "$root/Cargo.toml")"
else
    executable=steadfast
    # This also shows that the program runs.
    version="$("$program" --version)"
    version="${version#steadfast }"
fi
stage="$(mktemp -d)"
trap 'rm -rf "$stage"' EXIT
mkdir -p "$folder"
umask 022

# need PROGRAM MESSAGE
need() {
    command -v "$1" >/dev/null || { echo "$2" >&2 && exit 1; }
}
