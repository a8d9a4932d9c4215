/** Replays the WAL bytes of native SQLite's transactions in random pieces and order, on both kinds of database. */
import { ok, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { withMachines } from "../../../tests/support/directory_machine.ts";
import { MemoryMounts } from "../../../tests/support/memory_mounts.ts";
import {
  FRAME_BYTES,
  inSqlite,
  PAGE_BYTES,
  PAGER,
  WAL_HEADER,
} from "../../../tests/support/mounted_pager.ts";
import { rotatingSeeds, sized } from "../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { sealFrame } from "./wal_format.ts";
import type { WalFile } from "../wal_file.ts";

interface Step {
  readonly sql: string;
  readonly wal: Uint8Array;
  /** The database after the step's commit, if it made one. */
  readonly committed: Uint8Array | undefined;
}

const REWRITE = "UPDATE t SET x = randomblob(length(x))";

function script(random: SeededRandom) {
  const change = () =>
    random.pick([REWRITE, "INSERT INTO t VALUES (randomblob(5000))", "INSERT INTO t VALUES (1)"]);
  return Array.from({ length: 6 }, () => [
    "BEGIN",
    ...random.chance(0.6) ? [change()] : [],
    ...random.chance(0.5) ? ["SAVEPOINT s", REWRITE, change(), "ROLLBACK TO s"] : [],
    change(),
    random.pick(["COMMIT", "COMMIT", "ROLLBACK"]),
    ...random.chance(0.3) ? ["PRAGMA wal_checkpoint"] : [],
  ]).flat();
}

/** With a small cache, SQLite writes frames in the middle of a transaction, and overwrites them. */
function record(file: Uint8Array, random: SeededRandom): Step[] {
  return inSqlite(file, (database, path) => {
    database.function("randomblob", (length) => random.bytes(length as number));
    database.exec("PRAGMA cache_size = 2");
    return script(random).map((sql) => {
      database.exec(sql);
      const wal = existsSync(`${path}-wal`) ? Deno.readFileSync(`${path}-wal`) : new Uint8Array(0);
      return { sql, wal, committed: sql === "COMMIT" ? recover(Deno.readFileSync(path), wal) : undefined };
    });
  }).result;
}

function recover(file: Uint8Array, wal: Uint8Array) {
  const directory = Deno.makeTempDirSync();
  try {
    Deno.writeFileSync(`${directory}/db`, file);
    Deno.writeFileSync(`${directory}/db-wal`, wal);
    {
      using database = new DatabaseSync(`${directory}/db`);
      database.exec("PRAGMA synchronous = OFF; PRAGMA wal_checkpoint");
    }
    return Deno.readFileSync(`${directory}/db`);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

/** Returns the writes that turn one WAL into the next. The header comes first, and each changed frame is whole. */
function writesBetween(before: Uint8Array, after: Uint8Array, random: SeededRandom) {
  const differs = (at: number, end: number) =>
    Buffer.compare(before.subarray(at, end), after.subarray(at, end)) !== 0;
  const pieces: [number, number][] = [];
  for (let start = 32; start < after.length; start += FRAME_BYTES) {
    const end = start + FRAME_BYTES;
    if (!differs(start, end)) continue;
    const cuts = random.pick([[], [24], [24], [random.integer(1, 23), random.integer(24, FRAME_BYTES - 1)]]);
    const edges = [start, ...cuts.map((cut) => start + cut), end];
    const own = edges.slice(1).map((edge, at): [number, number] => [edges[at]!, edge]);
    if (pieces.at(-1)?.[1] === start && random.chance(0.2)) pieces.at(-1)![1] = own.shift()![1];
    pieces.push(...own);
  }
  const shuffled = pieces.map((piece) => ({ piece, key: random.next() })).sort((a, b) => a.key - b.key).map((
    { piece },
  ) => piece);
  const reordered = random.pick([pieces, pieces.toReversed(), shuffled, shuffled]);
  const header = differs(0, 32) ? [[0, 10], [10, 32]] as const : [];
  return [...header, ...reordered].map(([at, end]) => [at, after.subarray(at, end)] as const);
}

/** Yields each step with its writes, and for each write whether the WAL then holds all of a commit. */
function* replay(steps: readonly Step[], random: SeededRandom) {
  let before: Uint8Array = new Uint8Array(0);
  for (const step of steps) {
    const current = Buffer.concat([before], step.wal.length);
    const writes = writesBetween(before, step.wal, random).map(([at, bytes]) => {
      current.set(bytes, at);
      return { at, bytes, isWhole: step.committed !== undefined && current.equals(step.wal) };
    });
    yield { ...step, writes };
    before = step.wal;
  }
}

const SEEDS = rotatingSeeds(
  "reordered WAL writes",
  Array.from({ length: sized(6, 300) }, (_, at) => at + 1),
  6,
);

Deno.test("a named database commits exactly SQLite's transactions, in any order of writes", async () => {
  for (const seed of SEEDS) {
    const random = new SeededRandom(seed);
    const cluster = new MemoryMounts();
    const pager = await cluster.connect("wal");
    for (const { sql, committed, writes } of replay(record(pager.committed, random), random)) {
      for (const { at, bytes, isWhole } of writes) {
        const { version } = cluster;
        await pager.side("wal").write(at, bytes, PAGER);
        ok(
          isWhole || cluster.version === version,
          `seed ${seed}: a write at ${at} committed early, in ${sql}`,
        );
      }
      if (committed !== undefined) {
        ok(Buffer.from(committed).equals(cluster.file), `seed ${seed}: a commit is missing`);
      }
      if (!sql.includes("checkpoint") || !(pager.side("wal") as WalFile).hasCommits) continue;
      for (let at = 0; at < cluster.file.length; at += PAGE_BYTES) {
        await pager.database.write(at, cluster.file.subarray(at, at + PAGE_BYTES), PAGER);
      }
    }
  }
});

Deno.test("an unnamed database waits once SQLite's transaction is whole, in any order of writes", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const { committed: file } = await new MemoryMounts().connect("wal");
    for (const seed of SEEDS.slice(0, sized(2, 50))) {
      const random = new SeededRandom(seed);
      const path = `${seed}-wal`;
      await files.create(path);
      for (const { committed, writes } of replay(record(file, random), random)) {
        let hasWaited = false;
        for (const { at, bytes, isWhole } of writes) {
          await files.write(path, at, bytes);
          if (isWhole && !hasWaited) hasWaited = files.guard.sync() === undefined;
        }
        ok(hasWaited || committed === undefined, `seed ${seed}: no write waited for a commit`);
      }
    }
  }));

Deno.test("a commit counts on top of an abandoned frame that has the same page", async () => {
  for (const [order, abandoned] of [[[0, 24], 1], [[24, 0], 1], [[0, 24], 2]] as const) {
    const cluster = new MemoryMounts();
    const pager = await cluster.connect("wal");
    const wal = pager.side("wal");
    await wal.write(0, WAL_HEADER, PAGER);
    const write = async (frame: number, pageCount: number) => {
      const bytes = Buffer.alloc(FRAME_BYTES, 7);
      bytes.writeUInt32BE(5, 0);
      bytes.writeUInt32BE(pageCount, 4);
      const start = 32 + frame * FRAME_BYTES;
      sealFrame(bytes, WAL_HEADER, await wal.read(frame === 0 ? 24 : start - FRAME_BYTES + 16, 8));
      for (const at of order) {
        await wal.write(start + at, bytes.subarray(at, at === 0 ? 24 : undefined), PAGER);
      }
    };
    for (let frame = 0; frame < abandoned; frame++) await write(frame, 0);
    strictEqual(cluster.version, 1);
    await write(0, cluster.file.length / PAGE_BYTES);
    strictEqual(cluster.version, 2);
  }
});
