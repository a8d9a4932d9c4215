/** Names of the objects of an archive; README.md has the table. */
import { DATABASE_NAME_PATTERN } from "../base/limits.ts";

/** Snapshots; files of level 0 hold what changed in one interval, levels between them what changed in longer ones. */
export const SNAPSHOT_LEVEL = 9;

/** A file of a database: what changed from the end of file `first - 1` to the end of file `last`. A snapshot begins at 1. */
export interface ArchiveFile {
  readonly level: number;
  readonly first: number;
  readonly last: number;
}

const FILE = /^([^/]+)\/000([0-9])\/([0-9a-f]{16})-([0-9a-f]{16})\.ltx$/;
const DROPPED = /^([^/]+)\/dropped\/([0-9a-f]{16})$/;
const PROGRESS = /^_walraft\/progress\/([0-9a-f]{16})$/;
const OWNER = /^_walraft\/owners\/([0-9]{8})$/;

/** All files of a level of a database, in the order of their first numbers. */
export function levelPrefix(database: string, level: number): string {
  return `${database}/${level.toString(16).padStart(4, "0")}/`;
}

export function fileName(database: string, { level, first, last }: ArchiveFile): string {
  return `${levelPrefix(database, level)}${toHex(first)}-${toHex(last)}.ltx`;
}

/** Undefined: the object is no such file. */
export function parseFileName(name: string): ArchiveFile & { readonly database: string } | undefined {
  const [, database = "", level, first = "", last = ""] = FILE.exec(name) ?? [];
  if (level === undefined || !DATABASE_NAME_PATTERN.test(database)) return undefined;
  const file = { database, level: Number(level), first: fromHex(first), last: fromHex(last) };
  return file.first >= 1 && file.first <= file.last && Number.isSafeInteger(file.last) ? file : undefined;
}

/** The notes that a database was dropped, oldest first. */
export function droppedPrefix(database: string): string {
  return `${database}/dropped/`;
}

/** @param last number of the last file of the database that was dropped */
export function droppedName(database: string, last: number): string {
  return `${droppedPrefix(database)}${toHex(last)}`;
}

export function parseDroppedName(name: string): number | undefined {
  const [, , last] = DROPPED.exec(name) ?? [];
  return last === undefined ? undefined : fromHex(last);
}

/** The notes of how far the archive is, oldest first. */
export const PROGRESS_PREFIX = "_walraft/progress/";

export function progressName(number: number): string {
  return `${PROGRESS_PREFIX}${toHex(number)}`;
}

export function parseProgressName(name: string): number | undefined {
  const [, number] = PROGRESS.exec(name) ?? [];
  return number === undefined ? undefined : fromHex(number);
}

/** The notes of which cluster writes here, oldest first. */
export const OWNERS_PREFIX = "_walraft/owners/";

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
