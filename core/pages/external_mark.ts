/**
 * The mark of an externally written database. It is stored in header bytes that SQLite reserves and ignores, so
 * every copy of page 1 has it. core/pages/README.md has the layout.
 */
import { presentAsWal } from "./database_header.ts";

const MARK_OFFSET = 84;
const MARK_END = 92;
const MAGIC = new TextEncoder().encode("wrext");
/** Version 1, which mounts without `--files` wrote, has the same layout. */
const VERSION = 2;

/** The two header bytes that distinguish WAL mode from the rollback modes, and their copy in the mark. */
const MODE_OFFSET = 18;
const SAVED_MODE_OFFSET = 90;

export function isMarked(header: Uint8Array): boolean {
  return MAGIC.every((byte, at) => header[MARK_OFFSET + at] === byte);
}

/** Converts an application's page 1 to its stored form, which is marked and in WAL mode. */
export function addMark(page: Uint8Array): void {
  page.set([...MAGIC, VERSION], MARK_OFFSET);
  page.copyWithin(SAVED_MODE_OFFSET, MODE_OFFSET, MODE_OFFSET + 2);
  presentAsWal(page);
}

/** Reverses `addMark`. */
export function presentToMount(page: Uint8Array): void {
  if (!isMarked(page)) return;
  page.copyWithin(MODE_OFFSET, SAVED_MODE_OFFSET, MARK_END);
  removeMark(page);
}

export function removeMark(page: Uint8Array): void {
  page.fill(0, MARK_OFFSET, MARK_END);
}

/** Copies the mark of the previous page 1, because VACUUM in an external SQLite erases it. */
export function keepMark(page: Uint8Array, before: Uint8Array): void {
  if (isMarked(before)) page.set(before.subarray(MARK_OFFSET, MARK_END), MARK_OFFSET);
}
