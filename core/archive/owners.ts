/** Determines which cluster may write to an archive. */
import { isSuccessor } from "../base/history/cluster_lineage.ts";
import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import { DATABASE_NAME_PATTERN } from "../base/limits.ts";
import { crc32 } from "../codec/crc32.ts";
import type { HistoryMark } from "./history/own_history.ts";
import { HEADER_BYTES } from "./ltx/header.ts";
import { ownerName, OWNERS_PREFIX, parseOwnerName, probeName } from "./names.ts";
import type { ObjectStore } from "./object_store.ts";
import { isMark, isWriter, type Writer } from "./progress.ts";
import { findNewest } from "./write/newest_file.ts";
import { isWriteOnce } from "./write_once_probe.ts";

/** An owner note. The cluster named in the latest note owns the archive. */
export interface Owner {
  readonly number: number;
  readonly clusterId: string;
  /** The note exactly as it is stored. */
  readonly bytes: Uint8Array;
  readonly timeMs: Milliseconds;
  /** Uniquely identifies the note, even if the archive was emptied and the note's number was reused. */
  readonly key: string;
  /** Present if an operator took the archive over from another history. */
  readonly takeover?: Takeover;
}

/** Identifies which copy of a cluster took over the archive, since all copies have the same cluster id. */
interface Takeover {
  readonly reach: HistoryMark;
  readonly writer: Writer;
}

export const TAKEOVER_COMMAND = "walraft take-archive";

const VERSION = 1;
/**
 * Limits the search for Litestream files to this many directories, and this many objects in each. The store
 * may hold millions of unrelated objects.
 */
const LOOKED_AT_MAX = 100;
/** Each probe takes six requests, which delay the archive's first upload. */
const PROBE_COUNT = 2;

/** Returns the hash that identifies a cluster in file headers. */
export function clusterHashOf(clusterId: string): number {
  return crc32(new TextEncoder().encode(clusterId));
}

/**
 * Makes this cluster the owner of an empty archive, or of its predecessor's archive. The predecessor is the
 * cluster from which this cluster was recovered. Writes nothing if any other cluster owns the archive.
 * @param seen the result of `readOwner`
 * @returns the cluster's owner note
 * @throws NodeError `archive_failed` if the cluster must not write to the archive
 */
export async function acquireArchive(
  store: ObjectStore,
  seen: Owner | undefined,
  clusterId: string,
  timeMs: Milliseconds,
): Promise<Owner> {
  const isFree = seen === undefined
    ? await isUnowned(store, clusterId)
    : isSuccessor(clusterId, seen.clusterId);
  const probes = Array.from({ length: PROBE_COUNT }, (_, at) => probeName(`${clusterId}-${timeMs}-${at}`));
  if (isFree && !await isWriteOnce(store, probes, timeMs)) throw overwrites(store);
  const owner = isFree ? await follow(store, seen, clusterId, timeMs) : seen;
  if (owner?.clusterId !== clusterId) throw notOwned(store, owner);
  if (await keepsNames(store, owner)) return owner;
  throw overwrites(store);
}

function overwrites({ name }: ObjectStore): NodeError {
  return new NodeError(
    "archive_failed",
    `${name} overwrites existing objects despite If-None-Match: *, so successive leaders could destroy ` +
      "the archive; use a store that supports atomic conditional writes",
  );
}

function notOwned({ name }: ObjectStore, owner: Owner | undefined): NodeError {
  return new NodeError(
    "archive_failed",
    owner === undefined
      ? `${name} is not empty; give this cluster an empty --archive, or, if it is the archive of another ` +
        `program, such as Litestream, restore its databases here and continue it with "walraft restore --all ${name}"`
      : `${name} is the archive of cluster ${owner.clusterId}; to restore its databases here and continue it, run ` +
        `"walraft restore --all ${name}"; otherwise give this cluster another --archive`,
  );
}

/**
 * Whether this cluster may claim an archive that has no owner note. The claim is allowed if the archive is
 * empty. It is also allowed if this cluster wrote the archive's files, which means that the owner notes were
 * lost.
 */
async function isUnowned(store: ObjectStore, clusterId: string): Promise<boolean> {
  const file = await firstFile(store);
  if (file === undefined) return true;
  const { header } = await findNewest(store, file.slice(0, file.indexOf("/")));
  return header?.clusterHash === clusterHashOf(clusterId);
}

/**
 * Takes the archive back from a copy of this cluster or from a later owner. Fails if the archive belongs to
 * an unrelated cluster.
 * @throws NodeError `archive_failed`
 */
export async function reacquireArchive(
  store: ObjectStore,
  clusterId: string,
  takeover: Takeover,
  timeMs: Milliseconds,
): Promise<void> {
  const owners = await readOwners(store);
  const last = owners.at(-1);
  const isRelated = last === undefined
    ? await isUnowned(store, clusterId)
    : owners.some((owner) => owner.clusterId === clusterId || isSuccessor(clusterId, owner.clusterId));
  if (!isRelated) throw notOwned(store, last);
  const owner = await follow(store, last, clusterId, timeMs, takeover);
  if (owner?.clusterId === clusterId && owner.timeMs === timeMs) return;
  throw new NodeError(
    "archive_failed",
    `Cannot take over ${store.name}: another cluster took it over at the same time; stop that cluster and try again`,
  );
}

export async function wasOwner(store: ObjectStore, clusterId: string): Promise<boolean> {
  return (await readOwners(store)).some((owner) => owner.clusterId === clusterId);
}

/** Returns all owner notes, oldest first. */
export async function readOwners(store: ObjectStore): Promise<Owner[]> {
  const owners: Owner[] = [];
  for await (const { name } of store.list(OWNERS_PREFIX)) {
    const owner = await readNote(store, parseOwnerName(name) ?? 0);
    if (owner !== undefined) owners.push(owner);
  }
  return owners;
}

/**
 * Returns a fingerprint that identifies the archive and its current owner, or undefined if the store is
 * empty. A URL cannot identify an archive: a directory has different paths on different machines, and two
 * stores may have buckets with the same name.
 */
export async function fingerprintOf(store: ObjectStore): Promise<string | undefined> {
  return await fingerprint(store, await readOwner(store));
}

/**
 * Makes a restored cluster the owner of the archive from which it was restored. The call is safe to retry.
 * @param restoredFrom the result of `fingerprintOf` when the restore began
 * @returns false if `store` is a different archive, or if another cluster took it over after the restore
 * began. Nothing is written in either case.
 */
export async function takeOverArchive(
  store: ObjectStore,
  restoredFrom: string,
  clusterId: string,
  timeMs: Milliseconds,
): Promise<boolean> {
  const owner = await readOwner(store);
  if (await fingerprint(store, owner) !== restoredFrom) {
    // The fingerprint also differs if an earlier attempt succeeded but its response was lost.
    return owner?.clusterId === clusterId &&
      await fingerprint(store, await readNote(store, owner.number - 1)) === restoredFrom;
  }
  if (owner?.clusterId === clusterId) return true;
  return (await follow(store, owner, clusterId, timeMs))?.clusterId === clusterId;
}

/** Returns the current owner, or undefined if no cluster has written to the archive. */
export async function readOwner(store: ObjectStore): Promise<Owner | undefined> {
  let number = 0;
  for await (const { name } of store.list(OWNERS_PREFIX)) number = parseOwnerName(name) ?? number;
  return await readNote(store, number);
}

async function readNote(store: ObjectStore, number: number): Promise<Owner | undefined> {
  const bytes = number === 0 ? undefined : await store.get(ownerName(number));
  if (bytes === undefined) return undefined;
  const { version, clusterId, timeMs, reach, writer } = parse(number, bytes);
  if (version !== VERSION || typeof clusterId !== "string" || typeof timeMs !== "number") {
    throw unreadable(number, `this version of walraft reads only format version ${VERSION}`);
  }
  const takeover = isMark(reach) && isWriter(writer) && { takeover: { reach, writer } };
  return { number, clusterId, timeMs, bytes, key: `${number}-${crc32(bytes)}`, ...takeover };
}

/** Returns the name of the first LTX file in or below a directory of the archive. */
export async function firstFileBelow(store: ObjectStore, directory: string): Promise<string | undefined> {
  let count = 0;
  for await (const { name } of store.list(`${directory}/`)) {
    if (name.endsWith(".ltx")) return name;
    if (++count === LOOKED_AT_MAX) break;
  }
}

async function firstFile(store: ObjectStore): Promise<string | undefined> {
  let count = 0;
  for await (const directory of store.listDirectories("")) {
    // Skip directories such as lost+found, which only root can read.
    if (!DATABASE_NAME_PATTERN.test(directory)) continue;
    const name = await firstFileBelow(store, directory);
    if (name !== undefined || ++count === LOOKED_AT_MAX) return name;
  }
}

async function fingerprint(store: ObjectStore, owner: Owner | undefined): Promise<string | undefined> {
  if (owner !== undefined) return `${owner.number}-${owner.clusterId}`;
  const name = await firstFile(store);
  // The header makes a good fingerprint because it includes the file's timestamp in milliseconds.
  const header = name === undefined ? undefined : await store.get(name, { from: 0, length: HEADER_BYTES });
  return header === undefined ? undefined : `0-${crc32(header).toString(16)}`;
}

/**
 * Writes the next owner note.
 * @returns the archive's owner after the write. If another cluster wrote its note first, that cluster is the
 * owner.
 */
async function follow(
  store: ObjectStore,
  before: Owner | undefined,
  clusterId: string,
  timeMs: Milliseconds,
  takeover?: Takeover,
): Promise<Owner | undefined> {
  const note = new TextEncoder().encode(
    `${JSON.stringify({ version: VERSION, clusterId, timeMs, ...takeover })}\n`,
  );
  await store.put(ownerName((before?.number ?? 0) + 1), [note], timeMs);
  return await readOwner(store);
}

/**
 * Whether the store rejects writes to existing names. The probe rewrites the owner note with identical bytes,
 * so it is harmless.
 */
async function keepsNames(store: ObjectStore, { number, bytes, timeMs }: Owner): Promise<boolean> {
  return !await store.put(ownerName(number), [bytes], timeMs);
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
    `Cannot determine the archive's owner: ${ownerName(number)} is not readable: ${reason}`,
  );
}
