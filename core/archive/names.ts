/** Builds and parses the names of archive objects. README.md lists them. */
import { DATABASE_NAME_PATTERN } from "../base/limits.ts";

/**
 * The level at which snapshots are stored. A level-0 file holds the changes of one upload interval, and files
 * at the levels in between cover longer spans.
 */
export const SNAPSHOT_LEVEL = 9;

/**
 * One of a database's archive files. It holds the changes numbered `first` through `last`. For a snapshot,
 * `first` is 1.
 */
export interface ArchiveFile {
  readonly level: number;
  readonly first: number;
  readonly last: number;
}

const FILE = /^([^/]+)\/000([0-9])\/([0-9a-f]{16})-([0-9a-f]{16})\.ltx$/;
const DROPPED = /^([^/]+)\/dropped\/([0-9a-f]{16})$/;
const PROGRESS = /^_walraft\/progress\/([0-9a-f]{16})$/;
const OWNER = /^_walraft\/owners\/([0-9]{8})$/;

/**
 * Returns the name prefix of a database's files at one level. A listing returns these files in order of their
 * `first` numbers.
 */
export function levelPrefix(database: string, level: number): string {
  return `${database}/${level.toString(16).padStart(4, "0")}/`;
}

export function fileName(database: string, { level, first, last }: ArchiveFile): string {
  return `${levelPrefix(database, level)}${toHex(first)}-${toHex(last)}.ltx`;
}

/** Returns undefined if the name is not an archive file name. */
export function parseFileName(name: string): ArchiveFile & { readonly database: string } | undefined {
  const [, database = "", level, first = "", last = ""] = FILE.exec(name) ?? [];
  if (level === undefined || !DATABASE_NAME_PATTERN.test(database)) return undefined;
  const file = { database, level: Number(level), first: fromHex(first), last: fromHex(last) };
  return file.first >= 1 && file.first <= file.last && Number.isSafeInteger(file.last) ? file : undefined;
}

/** Returns the prefix of a database's drop notes, which are listed oldest first. */
export function droppedPrefix(database: string): string {
  return `${database}/dropped/`;
}

/** @param last the number of the dropped database's last file */
export function droppedName(database: string, last: number): string {
  return `${droppedPrefix(database)}${toHex(last)}`;
}

export function parseDroppedName(name: string): number | undefined {
  const [, , last] = DROPPED.exec(name) ?? [];
  return last === undefined ? undefined : fromHex(last);
}

/** The prefix of the progress notes, which are listed oldest first. */
export const PROGRESS_PREFIX = "_walraft/progress/";

export function progressName(number: number): string {
  return `${PROGRESS_PREFIX}${toHex(number)}`;
}

export function parseProgressName(name: string): number | undefined {
  const [, number] = PROGRESS.exec(name) ?? [];
  return number === undefined ? undefined : fromHex(number);
}

/**
 * The prefix of the owner notes, which record the cluster that writes the archive. They are listed oldest
 * first.
 */
export const OWNERS_PREFIX = "_walraft/owners/";

/** The name of a temporary object that tests the store's conditional writes. */
export function probeName(id: string): string {
  return `_walraft/probes/${id}`;
}

export function ownerName(number: number): string {
  return `${OWNERS_PREFIX}${String(number).padStart(8, "0")}`;
}

export function parseOwnerName(name: string): number | undefined {
  const [, number] = OWNER.exec(name) ?? [];
  return number === undefined ? undefined : Number(number);
}

function toHex(value: number): string {
  return value.toString(16).padStart(16, "0");
}

function fromHex(text: string): number {
  return parseInt(text, 16);
}
