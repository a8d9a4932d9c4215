#!/bin/sh
# walraft: this script is followed by a compressed archive of the Deno runtime, the program and its assets.
# The first run unpacks it; later runs reuse the files. The calls of `require` list the programs that it needs.
set -u
trap '' USR1
target=@TARGET@
hash=@HASH@
size="@SIZE@"
program=@PROGRAM@
assets="@ASSETS@"
payload_offset=@PAYLOAD_OFFSET@
payload_checksum="@PAYLOAD_CHECKSUM@"

case $0 in
  /*) self=$0 ;;
  */*) self=$PWD/$0 ;;
  # A name without a slash was passed to a shell, which searches the working directory before PATH.
  *) self=$PWD/$0
     [ -f "$self" ] || self=$(command -v -- "$0") || self=$0 ;;
esac

fail() {
  printf 'walraft: %s\n' "$1" >&2
  exit 70
}

require() {
  for tool; do
    command -v "$tool" >/dev/null || fail "Cannot run $self: the program $tool is missing; install it or add it to PATH"
  done
}

# Files are moved into place only when complete and synced, so any file that exists is valid.
is_unpacked() {
  [ -x "$1/deno" ] || return 1
  for file in $program $assets; do [ -s "$1/$file" ] || return 1; done
}

# Another user must not be able to place a program here that this user then runs.
is_ours() {
  [ -d "$1" ] && [ ! -h "$1" ] && [ -O "$1" ]
}

verify_machine() {
  require uname tail cksum gzip tar mktemp mkdir
  command -v ln >/dev/null || require mv
  machine=$(uname -s)/$(uname -m)
  case $target:$machine in
    linux-x64:Linux/x86_64 | linux-arm64:Linux/aarch64 | macos-arm64:Darwin/arm64) ;;
    # Apple silicon runs it through Rosetta.
    macos-x64:Darwin/*) ;;
    *) fail "Cannot run $self on $machine: it was built for $target" ;;
  esac
}

verify_payload() {
  [ -r "$self" ] || fail "Cannot read $self to unpack it"
  found=$(tail -c "+$payload_offset" "$self" | cksum)
  [ "$found" = "$payload_checksum" ] ||
    fail "Cannot unpack $self: it is corrupt (checksum $found, expected $payload_checksum); copy it again"
}

# An existing file is never replaced, because a running node starts its executors from it. Only one of several concurrent
# first runs can create the link. mv is the fallback for file systems without hard links.
put() {
  [ ! -e "$2" ] || [ -s "$2" ] || rm -f "$2"
  ln "$1" "$2" || [ -s "$2" ] || mv -f "$1" "$2"
}

# Every run installs identical files one at a time, so concurrent first runs are safe.
unpack() {
  (
    umask 077
    mkdir -p "$1" && is_ours "$1" || exit 1
    mkdir -p "$1/$hash" && is_ours "$1/$hash" || exit 1
    temporary=$(mktemp -d "$1/unpack.XXXXXX") || exit 1
    trap 'rm -rf "$temporary"' EXIT
    trap 'exit 1' HUP INT TERM
    printf 'walraft: Unpacking %s into %s, once for this version\n' "$size" "$1/$hash" >&3
    tail -c "+$payload_offset" "$self" | gzip -dc | tar -xof - -C "$temporary" || exit 1
    # Sync before linking, so that a power failure cannot leave an incomplete file under its final name.
    sync "$temporary"/* || sync
    for file in $program $assets deno; do
      put "$temporary/$file" "$1/$hash/$file" || exit 1
    done
  ) 3>&2 2>/dev/null
}

start() {
  home=$1/$hash
  shift
  case $self in
    *[\"\\]*) require sed; escaped=$(printf '%s' "$self" | sed 's/["\\]/\\&/g') ;;
    *) escaped=$self ;;
  esac
  # The program uses this to start more copies of itself.
  export WALRAFT_SELF_COMMAND="[\"$escaped\"]"
  # The user's Deno cache, which holds the packages of projects that `walraft deploy` bundles.
  export WALRAFT_USER_DENO_DIR="${DENO_DIR-}"
  export DENO_DIR="$home/deno_dir" DENO_NO_UPDATE_CHECK=1
  # Deno obeys these, but they are meant for other programs.
  unset NODE_OPTIONS DENO_V8_FLAGS OTEL_DENO COMPLETE
  # A node that analyzed the program itself would keep about 150 MB for that. The run below reports any error.
  if [ "${1-}" = serve ] || [ "${1-}" = mount ]; then
    "$home/deno" cache --no-config --no-lock --no-remote --no-npm "$home/$program" "$home/walraft_executor.js" </dev/null >/dev/null 2>&1
  fi
  ffi= block=
  case $target in linux-*)
    # SIGUSR1 would open Deno's debugger. The program ignores it through FFI, and GNU env blocks it until then.
    ffi=--allow-ffi block="/usr/bin/env --block-signal=USR1"
    # env would read a path with "=" as a variable.
    case $home in *=*) block= ;; *) $block --version >/dev/null 2>&1 || block= ;; esac
  esac
  if [ "${1-}" = mount ] && [ -r /proc/$$/environ ]; then
    # The mount's command gets the environment as it was before this script changed it.
    require cat gzip base64
    WALRAFT_CALLER_ENVIRONMENT=$(cat /proc/$$/environ | gzip | base64) || fail "Cannot save the environment for the command"
    export WALRAFT_CALLER_ENVIRONMENT
  fi
  exec $block "$home/deno" run -RWNE --allow-run --allow-sys=setPriority,statfs,networkInterfaces,systemMemoryInfo --v8-flags=--max-semi-space-size=8,--invocation-count-for-maglev=100,--minimum-invocations-after-ic-update=100 --unstable-net --no-prompt --no-config --no-lock --no-remote --no-npm $ffi "$home/$program" "$@"
}

verified=
try() {
  root=$1
  shift
  if is_ours "$root" && is_ours "$root/$hash" && is_unpacked "$root/$hash"; then start "$root" "$@"; fi
  if [ -z "$verified" ]; then verify_machine && verify_payload && verified=yes; fi
  if unpack "$root" && is_unpacked "$root/$hash"; then start "$root" "$@"; fi
}

case ${XDG_CACHE_HOME-} in /*) try "$XDG_CACHE_HOME/walraft" "$@" ;; esac
case ${HOME-} in /*) if [ -d "$HOME" ]; then try "$HOME/.cache/walraft" "$@"; fi ;; esac
try "${TMPDIR:-/tmp}/walraft-$(id -u)" "$@"
fail "Cannot unpack into XDG_CACHE_HOME, HOME/.cache or TMPDIR: each is missing, full, not writable, not owned by this user or mounted noexec; set XDG_CACHE_HOME to a directory with $size free"
