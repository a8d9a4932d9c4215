/** Implements `walraft copy-program`. Each version has its own directory, and only the launcher is ever replaced. */
import { createHash } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { diskFailure } from "../../mount/disk_failure.ts";
import { PERMISSIONS, SHARED_PORT_FLAG, V8_FLAGS } from "../self_command.ts";
import { programFiles } from "./program_files.ts";

const READABLE = 0o755;
const OTHERS_WRITE = 0o022;
const VERSION_DIGITS = 12;

export async function copyProgram(directory: string, mountedAt: string, entry: string): Promise<void> {
  try {
    const files = await programFiles(entry);
    const version = await versionOf(files);
    Deno.mkdirSync(directory, { recursive: true, mode: READABLE });
    protect(directory);
    const staging = Deno.makeTempDirSync({ dir: directory, prefix: ".copying-" });
    try {
      if (!existsSync(join(directory, version))) {
        installVersion(files, join(staging, version), join(directory, version));
      }
      Deno.writeTextFileSync(join(staging, "walraft"), launcher(mountedAt, version));
      finish(join(staging, "walraft"));
      Deno.renameSync(join(staging, "walraft"), join(directory, "walraft"));
      sync(directory);
    } finally {
      rmSync(staging, { recursive: true, force: true });
    }
  } catch (cause) {
    const fix = cause instanceof Deno.errors.PermissionDenied ? "run this command as root" : undefined;
    throw new Error(`Cannot copy walraft to ${directory}: ${diskFailure(cause, fix)}`, { cause });
  }
}

async function versionOf(files: ReadonlyMap<string, string>): Promise<string> {
  const hash = createHash("sha256");
  for (const [name, source] of [...files].sort()) {
    hash.update(`${name}\0`);
    for await (const bytes of (await Deno.open(source)).readable) hash.update(bytes);
  }
  return hash.digest("hex").slice(0, VERSION_DIGITS);
}

/** Root runs the copy, so the application must not be able to replace it. Anyone can write to a new `emptyDir`. */
function protect(directory: string): void {
  const mode = (Deno.statSync(directory).mode ?? 0) & 0o7777;
  if ((mode & OTHERS_WRITE) !== 0) Deno.chmodSync(directory, mode & ~OTHERS_WRITE);
}

/** A version's directory gets its name only when it is complete. Another run may have been faster. */
function installVersion(files: ReadonlyMap<string, string>, staged: string, target: string): void {
  const directories = new Set([...files.keys()].map((name) => dirname(join(staged, name))));
  for (const path of directories) Deno.mkdirSync(path, { recursive: true });
  for (const [name, source] of files) {
    Deno.copyFileSync(source, join(staged, name));
    finish(join(staged, name));
  }
  for (const path of directories) finish(path);
  try {
    Deno.renameSync(staged, target);
  } catch (error) {
    if (!existsSync(target)) throw error;
  }
  sync(dirname(target));
}

function finish(path: string): void {
  Deno.chmodSync(path, READABLE);
  sync(path);
}

function sync(path: string): void {
  using file = Deno.openSync(path);
  file.syncSync();
}

/** Returns a script that starts the program as `start` in `packaging/stub.sh` does, without any file of the image. */
export function launcher(mountedAt: string, version: string): string {
  const home = `${mountedAt}/${version}`;
  const offline = "--no-config --no-lock --no-remote --no-npm";
  const run = ["run", ...PERMISSIONS, V8_FLAGS, SHARED_PORT_FLAG, "--no-prompt", offline, "--allow-ffi"].join(
    " ",
  );
  return `#!${home}/tools/sh
# Written by walraft copy-program. It works only as ${mountedAt}/walraft.
trap '' USR1
# The kernel discards a signal that a container's first process does not handle.
trap 'exit 143' TERM
case \${1-} in serve | dev | cluster | demo | deploy | install)
  echo "walraft: Cannot run $1 from a copy, which cannot start child processes; use walraft's own image" >&2
  exit 2
esac
home=${home}
load="$home/lib/ld.so --library-path $home/lib"
export WALRAFT_SELF_COMMAND='["${mountedAt}/walraft"]'
export DENO_DIR=$home/deno_dir DENO_NO_UPDATE_CHECK=1
# These are meant for the image's own programs.
unset NODE_OPTIONS DENO_V8_FLAGS OTEL_DENO COMPLETE LD_PRELOAD LD_AUDIT LD_LIBRARY_PATH
if [ "\${1-}" = mount ]; then
  # A mount that analyzed the program itself would keep about 150 MB for that.
  $load $home/deno cache ${offline} $home/walraft.js </dev/null >/dev/null 2>&1
  # The mount's command gets the environment as it was before this script changed it.
  busybox=$home/tools/busybox
  WALRAFT_CALLER_ENVIRONMENT=$($busybox cat /proc/$$/environ | $busybox gzip | $busybox base64) || exit 70
  export WALRAFT_CALLER_ENVIRONMENT
fi
# SIGUSR1 would open Deno's debugger until the program ignores it.
exec $load $home/tools/env --block-signal=USR1 $load $home/deno ${run} $home/walraft.js "$@"
`;
}
