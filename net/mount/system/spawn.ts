import { Buffer } from "node:buffer";
import type { Descriptor } from "./descriptor.ts";
import { addressOf, cString, libc, type RawText, SystemError } from "./libc.ts";
import { signalSet } from "./signals.ts";

const Spawn = { SETSIGDEF: 0x04, SETSIGMASK: 0x08, SETSID: 0x80 } as const;
/** More than glibc needs for its attributes or its file actions. */
const STRUCT_BYTES = 512;
const POINTER_BYTES = 8;

export interface SpawnOptions {
  /** Entries of the form `NAME=VALUE`. */
  readonly environment: readonly RawText[];
  readonly directory?: RawText | undefined;
  readonly input?: Descriptor;
}

/**
 * Starts a program in a new session and process group, and returns its process ID. `Deno.Command` blocks this
 * thread until the program is loaded, which would never happen if the program is inside the mount.
 */
export async function spawnInSession(command: readonly RawText[], options: SpawnOptions): Promise<number> {
  const attributes = new Uint8Array(STRUCT_BYTES);
  libc.posix_spawnattr_init(attributes);
  libc.posix_spawnattr_setflags(attributes, Spawn.SETSIGDEF | Spawn.SETSIGMASK | Spawn.SETSID);
  // Deno ignores SIGPIPE, and the program would inherit that.
  libc.posix_spawnattr_setsigdefault(attributes, signalSet("SIGPIPE"));

  const actions = new Uint8Array(STRUCT_BYTES);
  libc.posix_spawn_file_actions_init(actions);
  if (options.input !== undefined) libc.posix_spawn_file_actions_adddup2(actions, options.input.number, 0);
  if (options.directory !== undefined) {
    const addChdir = libc.posix_spawn_file_actions_addchdir_np;
    if (addChdir === null) {
      throw new Error("a working directory inside the mount needs glibc 2.29; start it elsewhere");
    }
    addChdir(actions, cString(options.directory));
  }

  const pid = new Int32Array(new ArrayBuffer(4));
  const environment = stringArray(options.environment);
  const failure = await libc.spawnLater(
    pid,
    cString(command[0]!),
    actions,
    attributes,
    stringArray(command),
    environment,
  );
  if (failure !== 0) throw new SystemError(failure);
  return pid[0]!;
}

/** Returns a null-terminated array of pointers, followed by the strings that they point to. */
function stringArray(strings: readonly RawText[]): Uint8Array<ArrayBuffer> {
  let at = (strings.length + 1) * POINTER_BYTES;
  const bytes = Buffer.from(new ArrayBuffer(strings.reduce((sum, text) => sum + text.length + 1, at)));
  strings.forEach((text, i) => {
    bytes.writeBigUInt64LE(addressOf(bytes) + BigInt(at), i * POINTER_BYTES);
    at += bytes.write(text, at, "latin1") + 1;
  });
  return bytes;
}
