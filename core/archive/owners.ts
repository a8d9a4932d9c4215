import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import { crc32 } from "../codec/crc32.ts";
import { ownerName, OWNERS_PREFIX, parseOwnerName } from "./names.ts";
import type { ObjectStore } from "./object_store.ts";

/** The cluster that writes into an archive: the last one that has said so. */
export interface Owner {
  readonly number: number;
  readonly clusterId: string;
  /** As it is stored. */
  readonly bytes: Uint8Array;
  readonly timeMs: Milliseconds;
}

const VERSION = 1;

/** Stands for a cluster in the headers of files. */
export function clusterHashOf(clusterId: string): number {
  return crc32(new TextEncoder().encode(clusterId));
}

/** Undefined: nobody has written here. */
export async function readOwner(store: ObjectStore): Promise<Owner | undefined> {
  let number = 0;
  for await (const { name } of store.list(OWNERS_PREFIX)) number = parseOwnerName(name) ?? number;
  const bytes = number === 0 ? undefined : await store.get(ownerName(number));
  if (bytes === undefined) return undefined;
  const { version, clusterId, timeMs } = parse(number, bytes);
  if (version !== VERSION || typeof clusterId !== "string" || typeof timeMs !== "number") {
    throw unreadable(number, `this program knows version ${VERSION}`);
  }
  return { number, clusterId, timeMs, bytes };
}

function parse(number: number, bytes: Uint8Array): Record<string, unknown> {
  try {
    return JSON.parse(new TextDecoder().decode(bytes)) ?? {};
  } catch (error) {
    throw unreadable(number, String(error));
  }
}

function unreadable(number: number, reason: string): NodeError {
  return new NodeError(
    "archive_failed",
    `Cannot tell whose archive it is: ${ownerName(number)} is not readable: ${reason}`,
  );
}

/**
 * From now on the cluster writes here, whoever did before.
 *
 * @param before the last owner
 * @returns false when another cluster was faster
 */
export async function takeOver(
  store: ObjectStore,
  before: Owner | undefined,
  clusterId: string,
  timeMs: Milliseconds,
): Promise<boolean> {
  const note = JSON.stringify({ version: VERSION, clusterId, timeMs });
  return await store.put(
    ownerName((before?.number ?? 0) + 1),
    [new TextEncoder().encode(`${note}\n`)],
    timeMs,
  );
}

/** Whether the store refuses a name that is taken. What it would write over the note is the note. */
async function keepsNames(store: ObjectStore, { number, bytes, timeMs }: Owner): Promise<boolean> {
  return !await store.put(ownerName(number), [bytes], timeMs);
}

/**
 * Makes an archive that nobody has written to that of the cluster.
 *
 * @returns why the cluster must not write into it; undefined when it may
 */
export async function claimArchive(
  store: ObjectStore,
  clusterId: string,
  timeMs: Milliseconds,
): Promise<string | undefined> {
  let owner = await readOwner(store);
  if (owner === undefined) {
    await takeOver(store, undefined, clusterId, timeMs);
    owner = await readOwner(store);
  }
  if (owner?.clusterId !== clusterId) {
    return `${store.name} is the archive of cluster ${owner?.clusterId}; use another place for this one`;
  }
  if (await keepsNames(store, owner)) return undefined;
  return `${store.name} writes over objects that are there, although it is told not to (If-None-Match: *); ` +
    "two members that lead one after the other could destroy the archive";
}
