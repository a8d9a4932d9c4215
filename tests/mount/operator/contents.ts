/** The files and databases of the search. Their versions often share a size, a modification time and every CRC. */
import { ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import type { GuardedFiles } from "../../support/guarded_files.ts";
import type { MemoryDirectory } from "../../support/memory_directory.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";

const CHUNK_BYTES = 32_768;
const LARGE_CHUNKS = 34;
const SIDES = ["", "-wal"];

/** A unit is a file, or a database with its WAL. */
export const UNITS = ["state", "other", "dir/file", "large", "queue.db", "jobs.db"];

/** Returns a text that identifies a unit's content, or undefined if it is missing. */
export function versionOf(disk: MemoryDirectory, path: string): string | undefined {
  if (!isFile(disk, path)) return undefined;
  const parts = SIDES.map((side) => isFile(disk, path + side) ? disk.bytes(path + side) : undefined);
  if (!path.endsWith(".db")) return createHash("sha256").update(parts[0]!).digest("hex").slice(0, 12);
  return withDatabase(parts, (database) => {
    try {
      database.exec("PRAGMA synchronous = OFF");
      const check = database.prepare("PRAGMA integrity_check").get()!.integrity_check;
      const rows = database.prepare(
        "SELECT (SELECT group_concat(n) FROM a) || '/' || (SELECT group_concat(n) FROM b) AS n",
      );
      return check === "ok" ? `rows ${rows.get()!.n}` : `corrupt: ${check}`;
    } catch (error) {
      return `corrupt: ${error}`;
    }
  });
}

/** Gives a unit content that no version has had. It may instead delete it. */
export async function change(files: GuardedFiles, unit: string, serial: number, random: SeededRandom) {
  const { disk } = files;
  const before = disk.status(unit);
  if (before !== undefined && random.chance(0.1)) {
    for (const side of SIDES) if (disk.status(unit + side)) await files.remove(unit + side);
    return;
  }
  if (unit.endsWith(".db")) await changeDatabase(files, unit, serial, random);
  else if (unit === "large") await changeLarge(files, serial, random);
  else await changeSmall(files, unit, serial, random);
  if (before !== undefined && random.chance(0.5)) await files.change(unit, { modifiedNs: before.modifiedNs });
}

/** Bytes that end in their own CRC-32 all have the same CRC-32. */
export function record(serial: number, length: number) {
  const bytes = Buffer.alloc(length, `${serial} `);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), length - 4);
  return bytes;
}

async function changeSmall(files: GuardedFiles, path: string, serial: number, random: SeededRandom) {
  const bytes = record(serial, random.pick([20, 20, 20, 30]));
  const way = random.pick(["in place", "in place", "rewrite", "rename"]);
  if (way === "in place" && files.disk.status(path)?.size === bytes.length) {
    return await files.write(path, 0, bytes);
  }
  await files.put(way === "rename" ? `${path}.new` : path, bytes);
  if (way === "rename") await files.rename(`${path}.new`, path);
}

async function changeLarge(files: GuardedFiles, serial: number, random: SeededRandom) {
  if (files.disk.status("large") === undefined) {
    await files.put(
      "large",
      Buffer.concat(Array.from({ length: LARGE_CHUNKS }, () => record(serial, CHUNK_BYTES))),
    );
  }
  if (random.chance(0.3)) {
    await files.truncate(
      "large",
      random.integer(LARGE_CHUNKS - 4, LARGE_CHUNKS) * CHUNK_BYTES - random.pick([0, 9]),
    );
    await files.truncate("large", LARGE_CHUNKS * CHUNK_BYTES);
  }
  await files.write("large", random.integer(0, LARGE_CHUNKS - 1) * CHUNK_BYTES, record(serial, CHUNK_BYTES));
}

/** A program that exits without closing its connection changes only the WAL. */
async function changeDatabase(files: GuardedFiles, path: string, serial: number, random: SeededRandom) {
  const { disk } = files;
  const before = SIDES.map((side) => isFile(disk, path + side) ? disk.bytes(path + side) : undefined);
  const after = withDatabase(before, (database, file) => {
    database.exec(`PRAGMA page_size = 512; PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF;
      CREATE TABLE IF NOT EXISTS a AS SELECT 0 AS n, '' AS text; CREATE TABLE IF NOT EXISTS b AS SELECT * FROM a;
      INSERT INTO ${random.pick(["a", "b"])} VALUES (${serial}, printf('%.900c', 'x'))`);
    if (random.chance(0.5)) database.close();
    return SIDES.map((side) => existsSync(file + side) ? Deno.readFileSync(file + side) : undefined);
  });
  for (const [index, side] of SIDES.entries()) {
    const [old, bytes] = [before[index], after[index]];
    if (bytes === undefined) {
      if (old !== undefined) await files.remove(path + side);
    } else if (old === undefined) await files.put(path + side, bytes);
    else if (Buffer.compare(old, bytes) !== 0) await files.write(path + side, 0, bytes);
  }
}

function withDatabase<T>(
  parts: readonly (Uint8Array | undefined)[],
  work: (db: DatabaseSync, file: string) => T,
): T {
  const directory = Deno.makeTempDirSync({ prefix: "walraft-operator-" });
  const file = `${directory}/copy.db`;
  ok(parts[0] !== undefined || parts[1] === undefined, "A WAL has no database");
  parts.forEach((bytes, index) => bytes && Deno.writeFileSync(file + SIDES[index], bytes));
  const database = new DatabaseSync(file);
  try {
    return work(database, file);
  } finally {
    if (database.isOpen) database.close();
    Deno.removeSync(directory, { recursive: true });
  }
}

export function isFile(disk: MemoryDirectory, path: string) {
  return (disk.status(path)?.mode ?? 0) >> 12 === 0o10;
}
