/** Recognizes a backup that takes the place of a mounted database. */
import { basename, dirname } from "node:path";
import { placeholderRecordName } from "../../../core/base/mounts/placeholder_record.ts";
import { readStoredMount, type StoredMount } from "../../client/cluster/mount_report.ts";
import type { ClientContext } from "../connection/client_command.ts";
import type { StateOptions } from "./file_options.ts";
import { statOf } from "./file_stream.ts";
import { inClusterOf } from "./fleet_backup.ts";
import type { LocalPlace } from "./local_file.ts";

/** The lookup needs an executor and a leader, whose absence must not delay a backup for long. */
const LOOKUP_MS_MAX = 10_000;

/** Returns undefined unless the path is the database's placeholder, or is free and was its path on the last owner. */
export async function findLocalPlace(
  name: string,
  path: string,
  level: StateOptions["level"],
  context: ClientContext,
): Promise<LocalPlace | undefined> {
  const found = await Deno.lstat(path).catch(() => undefined);
  const placeholder = found?.isDirectory ? await placeholderAt(name, path) : undefined;
  if (found !== undefined && placeholder === undefined) return undefined;
  const last = level === "stale" ? undefined : await lastFileOf(name, context);
  if (placeholder !== undefined) await requireUnmounted(name, path, context);
  // A standby's placeholder gets the mode only at a takeover.
  if (placeholder !== undefined) return { ...placeholder, mode: last?.mode ?? placeholder.mode };
  const directory = await Deno.realPath(dirname(path)).catch(() => undefined);
  return last?.path === `${directory}/${basename(path)}` ? last : undefined;
}

/** The copy would miss the owner's later commits, and a standby could no longer take over. */
async function requireUnmounted(name: string, path: string, context: ClientContext): Promise<void> {
  const { client } = await inClusterOf(name, context);
  // A token may lack the permission, and a cluster without a leader has no owner.
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(LOOKUP_MS_MAX)]);
  const cluster = await client.cluster({ signal }).catch(() => undefined);
  if (!cluster?.mounts?.some(({ database }) => database === name)) return;
  throw new Error(
    `Cannot replace the placeholder ${path}: ${name} is mounted; stop the standbys and then the owner`,
  );
}

async function lastFileOf(name: string, context: ClientContext): Promise<StoredMount["file"]> {
  try {
    const { client } = await inClusterOf(name, context);
    const signal = AbortSignal.any([context.signal, AbortSignal.timeout(LOOKUP_MS_MAX)]);
    return (await readStoredMount(client, name, signal))?.file;
  } catch {
    // The backup reports any problem that also affects it.
    return undefined;
  }
}

async function placeholderAt(name: string, path: string): Promise<LocalPlace | undefined> {
  const record = `${path}/${placeholderRecordName(name)}`;
  const status = await statOf(record);
  if (status === undefined || (await Array.fromAsync(Deno.readDir(path))).length > 1) return undefined;
  return { mode: status.mode! & 0o777, uid: status.uid!, gid: status.gid!, record };
}
