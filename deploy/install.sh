#!/bin/sh
# Installs the program `steadfast` from a release, after a check of its SHA-256 sum. It needs no root.
set -eu

# `cargo xtask dist` fills these in.
version='@VERSION@'
from='@URL@'

to="${HOME:+$HOME/.local/bin}"
usage="usage: install.sh [--from URL_OR_FOLDER] [--to FOLDER]"

fail() {
    echo "install.sh: $*" >&2
    exit 1
}

read_arguments() {
    while [ $# -gt 0 ]; do
        case "$1:${2:+value}" in
        --from:value) from=$2 ;;
        --to:value) to=$2 ;;
        -h:* | --help:*) echo "$usage" && exit ;;
        *) fail "$usage" ;;
        esac
        shift 2
    done
    case "$version" in @*) fail "this is the template: run cargo xtask dist, and then target/packages/install.sh" ;; esac
    [ -n "$to" ] || fail "HOME is not set, so say where the program goes: --to FOLDER"
    [ -n "$from" ] || [ -f "$0" ] || fail "say where the release is: --from URL_OR_FOLDER"
    from="${from:-$(dirname "$0")}"
}

# Prints the targets that run here, the best first.
targets() {
    system="$(uname -s) $(uname -m)"
    case "$system" in
    "Linux x86_64") echo x86_64-unknown-linux-musl x86_64-unknown-linux-gnu ;;
    "Linux aarch64" | "Linux arm64") echo aarch64-unknown-linux-musl aarch64-unknown-linux-gnu ;;
    "Darwin x86_64") echo x86_64-apple-darwin ;;
    "Darwin arm64") echo aarch64-apple-darwin ;;
    MINGW* | MSYS* | CYGWIN* | Windows*) fail "on Windows, unpack steadfast-$version-x86_64-pc-windows-gnu.zip, or run this script in WSL" ;;
    *) fail "this script installs on Linux and macOS, on x86_64 and arm64, not on $system" ;;
    esac
}

# attempt WHAT COMMAND...: if the command fails, says WHAT and why. The cause is in no file, because the disk may be full.
attempt() {
    what=$1
    shift
    cause="$("$@" 2>&1)" || fail "$what: $(printf '%s\n' "$cause" | head -n 1)"
}

copy_from_release() {
    case "$from" in
    *://*)
        if command -v curl >/dev/null; then
            curl --fail --silent --show-error --location --output "$work/$1" "${from%/}/$1"
        elif command -v wget >/dev/null; then
            wget -q -O "$work/$1" "${from%/}/$1"
        else
            echo "install curl or wget" >&2 && false
        fi
        ;;
    *) cp "$from/$1" "$work/$1" ;;
    esac
}

# fetch NAME: copies a file of the release into the folder `work`.
fetch() { attempt "cannot get ${from%/}/$1" copy_from_release "$1"; }

# Sets `name` and `sum` to those of the archive for this machine.
choose_archive() {
    for target in $candidates; do
        name="steadfast-$version-$target"
        sum="$(awk -v file="$name.tar.gz" '$2 == file { print $1 }' "$work/SHA256SUMS")"
        [ -z "$sum" ] || return 0
    done
    fail "$from has no archive of version $version for $(uname -s) on $(uname -m)"
}

check_sum() {
    found="$({ sha256sum || shasum -a 256; } <"$work/$name.tar.gz" 2>/dev/null)" || fail "install sha256sum or shasum"
    [ "${found%% *}" = "$sum" ] || fail "$name.tar.gz does not have the sum in SHA256SUMS, so nothing was installed"
}

unpack() { tar -xzOf "$work/$name.tar.gz" "$name/steadfast" >"$partial"; }

# The last step is a rename within one folder, so an installed program is always whole.
put_in_place() {
    [ ! -d "$to/steadfast" ] || fail "$to/steadfast is a folder: choose another place with --to"
    { mkdir -p "$to" && partial="$(mktemp "$to/.steadfast.XXXXXX")"; } 2>/dev/null || fail "cannot write to $to: choose another folder with --to"
    attempt "cannot unpack $name.tar.gz into $to" unpack
    chmod 755 "$partial"
    attempt "the program does not run here" "$partial" --version
    mv -f "$partial" "$to/steadfast"
}

# Says what to do unless the command `steadfast` is the new program.
advise_on_path() {
    folder="$(CDPATH='' cd "$to" && pwd)"
    setting="export PATH=\"$folder:\$PATH\""
    if ! first="$(command -v steadfast)"; then
        echo "Add its folder to your PATH: $setting"
    elif [ "$(CDPATH='' cd "$(dirname "$first")" && pwd -P)" != "$(cd "$folder" && pwd -P)" ]; then
        echo "Your PATH finds $first instead. Remove that, or run: $setting"
    fi
}

main() {
    read_arguments "$@"
    candidates="$(targets)"
    work="$(mktemp -d)" partial=''
    trap 'rm -rf "$work" ${partial:+"$partial"}' EXIT
    trap 'exit 1' HUP INT TERM
    fetch SHA256SUMS
    choose_archive
    fetch "$name.tar.gz"
    check_sum
    put_in_place
    echo "Installed Steadfast $version as $to/steadfast."
    advise_on_path
    echo "Start it with: steadfast dev"
}

# In the last line and in braces, so that a download that breaks off runs nothing.
{ main "$@"; }
