import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { formatPosition, parsePosition } from "./change_position.ts";
import { ComparedDatabase } from "../diff/compared_database.ts";
import type { PageSource } from "../page_source.ts";
import { enginesOf } from "../wasm/load_engine.ts";
import { ChangeReader, type ChangesTask, type DatabaseState } from "./change_reader.ts";

const PAGE_SIZE = 512;
const OPTIONS = {
  engineFor: enginesOf(),
  clock: new ManualClock(),
  random: new SeededRandom(1),
  cancel: { isCancelled: () => false },
  deadlineMs: Number.MAX_SAFE_INTEGER,
};

const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;
const pageOf = (file: Uint8Array, page: number) => file.subarray((page - 1) * PAGE_SIZE, page * PAGE_SIZE);

interface Found {
  readonly op: string;
  readonly table: string;
  readonly key: object;
  readonly old: Record<string, unknown> | null;
  readonly new: Record<string, unknown> | null;
  readonly position: string;
}

/** A database that native SQLite writes. */
class NativeDatabase {
  /** The number of pages that the last `change` read in order to find the rows. */
  readCount = 0;
  /** The number of pages that the last `change` modified. */
  writeCount = 0;
  /** The largest share of `readCount` that one part had. */
  partReadCount = 0;
  /** The number of changes that the last `change` had found after each part. */
  partSizes: number[] = [];
  readonly #path = Deno.makeTempFileSync();
  readonly #native = new DatabaseSync(this.#path);
  readonly #reader = new ChangeReader();

  constructor(script: string) {
    this.#native.exec(`PRAGMA page_size = ${PAGE_SIZE}; PRAGMA synchronous = off; ${script}`);
  }

  /** Runs a script, and returns its changes from all parts. If `task.from` is 0, the older state is empty. */
  async change(script: string, task: Partial<ChangesTask> = {}): Promise<Found[]> {
    this.partSizes = [];
    const older = Deno.readFileSync(this.#path);
    this.#native.exec(script);
    const newer = Deno.readFileSync(this.#path);
    const changed = Array.from({ length: newer.length / PAGE_SIZE }, (_, at) => at + 1)
      .filter((page) => Buffer.compare(pageOf(older, page), pageOf(newer, page)) !== 0);
    [this.readCount, this.partReadCount, this.writeCount] = [0, 0, changed.length];
    const written = new Set(changed);
    using before = await this.#open(older);
    using after = await this.#open(newer);
    const found: Found[] = [];
    let { place } = task;
    do {
      const { readCount } = this;
      const states = {
        before: task.from === 0 ? undefined : before,
        after,
        changedPages: (countMax: number) => changed.length > countMax ? undefined : changed,
        isChanged: (page: number) => written.has(page),
      };
      const part = this.#reader.read(states, { from: 1, to: 2, changesMax: 1_000, ...task, place }, "json");
      found.push(...JSON.parse(`{${Buffer.from(part.fields.bytes)}}`).changes);
      this.partSizes.push(found.length);
      place = part.next;
      this.partReadCount = Math.max(this.partReadCount, this.readCount - readCount);
    } while (place !== undefined);
    return found;
  }

  async #open(file: Uint8Array): Promise<DatabaseState & Disposable> {
    const source: PageSource = {
      pageSize: PAGE_SIZE,
      pageCount: () => file.length / PAGE_SIZE,
      readPage: (page, into) => (into.set(pageOf(file, page)), page * PAGE_SIZE <= file.length),
    };
    const database = await ComparedDatabase.open(source, OPTIONS);
    return {
      pages: { ...source, readPage: (page, into) => (this.readCount++, source.readPage(page, into)) },
      inspect: (work) => work(database),
      [Symbol.dispose]: () => database.close(),
    };
  }

  [Symbol.dispose](): void {
    this.#native.close();
    Deno.removeSync(this.#path);
  }
}

const summary = (found: readonly Found[]) => found.map(({ op, key }) => [op, ...Object.values(key)]);

const LARGE_TABLES = {
  "a rowid table": "(k INTEGER PRIMARY KEY, v)",
  "a WITHOUT ROWID table": "(k TEXT COLLATE NOCASE, v, PRIMARY KEY (k DESC)) WITHOUT ROWID",
};

for (const [kind, definition] of Object.entries(LARGE_TABLES)) {
  Deno.test(`ChangeReader reads few pages of ${kind} with over 3,000 pages`, async () => {
    using database = new NativeDatabase(
      `CREATE TABLE t ${definition}; CREATE INDEX by_key ON t (k + 1);
       ${numbers(20_000)} INSERT INTO t SELECT i, printf('%.*c', iif(i % 1000, 60, 3000), 'a') FROM n`,
    );
    const expect = async (script: string, changes: readonly (readonly [string, number])[]) => {
      const found = summary(await database.change(script)).map(([op, key]) => [op, Number(key)]);
      deepStrictEqual(found.sort(), changes.toSorted(), script);
      ok(database.readCount < 200, `${script} read ${database.readCount} pages`);
    };
    // In the WITHOUT ROWID table, some of these keys are in interior pages.
    for (let key = 7_001; key <= 7_012; key++) {
      await expect(`UPDATE t SET v = 'short' WHERE k = ${key}`, [["update", key]]);
    }
    await expect("DELETE FROM t WHERE k IN (1, 15000); INSERT INTO t VALUES (0, zeroblob(2000))", [
      ["delete", 1],
      ["delete", 15_000],
      ["insert", 0],
    ]);
    await expect("UPDATE t SET v = substr(v, 1, 2999) || 'b' WHERE k = 12000", [["update", 12_000]]);
    strictEqual(database.writeCount, 2, "only the header and one overflow page");
  });
}

for (const [kind, definition] of Object.entries(LARGE_TABLES)) {
  Deno.test(`ChangeReader reads a large change of ${kind} in bounded parts`, async () => {
    // The value in `wide` has more pages than one part may read.
    using database = new NativeDatabase(
      `CREATE TABLE t ${definition}; CREATE TABLE bulk (v);
       ${numbers(2_000)} INSERT INTO t SELECT i, printf('%.*c', iif(i % 3, 3000, 20), 'a') FROM n;
       CREATE TABLE wide AS SELECT zeroblob(4300000) AS v`,
    );
    const found = await database.change(
      `INSERT INTO bulk VALUES (zeroblob(10000000)); DELETE FROM t WHERE k = 1200;
       UPDATE t SET v = substr(v, 1, 2999) || 'b' WHERE k IN (1000, 1999)`,
      { tables: ["t", "wide"] },
    );
    deepStrictEqual(summary(found).map(String).sort(), ["delete,1200", "update,1000", "update,1999"]);
    ok(database.partReadCount < 17_000, `one part read ${database.partReadCount} pages`);
  });
}

Deno.test("ChangeReader remembers the row of an overflow page that is far from it", async () => {
  using database = new NativeDatabase(
    `CREATE TABLE t (k INTEGER PRIMARY KEY, v); ${
      numbers(20_000)
    } INSERT INTO t SELECT i, zeroblob(60) FROM n;
     UPDATE t SET v = printf('%.3000c', 'a') WHERE k = 5; UPDATE t SET v = printf('%.3000c', 'a') WHERE k = 20`,
  );
  const overwrite = (last: string) => `UPDATE t SET v = substr(v, 1, 2999) || '${last}' WHERE k = 5`;
  deepStrictEqual(summary(await database.change(overwrite("b"))), [["update", 5]]);
  deepStrictEqual(summary(await database.change(overwrite("c"))), [["update", 5]]);
  ok(database.readCount < 50, `read ${database.readCount} pages`);
});

Deno.test("ChangeReader identifies rows by primary key when their rowids change", async () => {
  using database = new NativeDatabase(
    "CREATE TABLE t (k TEXT PRIMARY KEY COLLATE NOCASE, v); INSERT INTO t VALUES ('c', 0), ('b', 1), ('a', 2)",
  );
  // The row 'a' moves to the rowid of 'b', and 'c' moves without a change.
  const moved = "DELETE FROM t WHERE k < 'c'; INSERT INTO t VALUES ('a', 3); REPLACE INTO t VALUES ('c', 0)";
  deepStrictEqual(summary(await database.change(moved, { changesMax: 1 })), [
    ["delete", "b"],
    ["update", "a"],
  ]);
  deepStrictEqual(summary(await database.change("UPDATE t SET k = 'A' WHERE k = 'a'", { changesMax: 1 })), [
    ["delete", "a"],
    ["insert", "A"],
  ]);
  deepStrictEqual(await database.change("VACUUM"), []);
});

Deno.test("ChangeReader returns the values of SELECT *, not the stored ones", async () => {
  using database = new NativeDatabase(
    `CREATE TABLE t (rowid, "a ""b""" AS (rowid * 2)); INSERT INTO t VALUES (5), (6);
     ALTER TABLE t ADD COLUMN d DEFAULT 'default'`,
  );
  const [change, ...others] = await database.change("UPDATE t SET rowid = 6");
  deepStrictEqual(
    [change?.key, change?.old, change?.new, others],
    [{ _rowid_: 1 }, { rowid: 5, 'a "b"': 10, d: "default" }, { rowid: 6, 'a "b"': 12, d: "default" }, []],
  );
});

for (const [encoding, invalid] of [["UTF-8", "ff00fe"], ["UTF-16le", "00d8ffff"]]) {
  Deno.test(`ChangeReader finds a row whose key is invalid ${encoding}`, async () => {
    using database = new NativeDatabase(
      `PRAGMA encoding = '${encoding}'; CREATE TABLE t (k PRIMARY KEY, v) WITHOUT ROWID;
       INSERT INTO t VALUES (CAST(x'${invalid}' AS TEXT), 1), (char(65279, 97, 0, 98), 2)`,
    );
    const found = await database.change("UPDATE t SET v = v + 10");
    deepStrictEqual(found.map((change) => change.new?.v).sort(), [11, 12]);
  });
}

Deno.test("ChangeReader omits virtual, shadow and system tables", async () => {
  using database = new NativeDatabase(
    `CREATE TABLE t (k INTEGER PRIMARY KEY AUTOINCREMENT); CREATE VIRTUAL TABLE words USING fts5(text);
     CREATE TABLE walraft_own (a)`,
  );
  const script =
    "INSERT INTO t VALUES (1); INSERT INTO words VALUES ('a'); INSERT INTO walraft_own VALUES (1)";
  deepStrictEqual((await database.change(script)).map(({ table }) => table), ["t"]);
});

Deno.test("stored positions keep their meaning", async () => {
  using database = new NativeDatabase("CREATE TABLE t (k INTEGER PRIMARY KEY)");
  const script = `${numbers(3)} INSERT INTO t SELECT i FROM n`;
  const positions = ["v1-1-2-2-1-0.0-1", "v1-1-2-2-1-0.1-1", "2"];
  deepStrictEqual((await database.change(script)).map(({ position }) => position), positions);
  await database.change("DELETE FROM t");
  const { place } = parsePosition(positions[0]!).partial!;
  deepStrictEqual(summary(await database.change(script, { place })), [["insert", 2], ["insert", 3]]);
  deepStrictEqual(positions.map(parsePosition).map(formatPosition), positions);
  for (const text of ["", "-1", "1.5", "v2-1-2-2-1-0.0-1", "v1-2-2-2-1-0.0-1"]) {
    throws(() => parsePosition(text), { code: "bad_request" });
  }
});

const VALUES = [
  "NULL",
  "-9223372036854775808",
  "7",
  "2.0",
  "1e999",
  "'é\"'",
  "CAST(x'ff00' AS TEXT)",
  "x''",
  "x'00ff'",
];
const SCANNED_TABLES = [
  "(k INTEGER PRIMARY KEY, a REAL, b)",
  "(k TEXT PRIMARY KEY, a, b, c AS (k || 'c'))",
  "(k, a, b, PRIMARY KEY (k DESC)) WITHOUT ROWID",
  "(k, a, b, rowid DEFAULT 3)",
  "(k NOT NULL PRIMARY KEY, a, b, rowid, oid, _rowid_)",
];

Deno.test("ChangeReader returns the same inserts and parts from an empty database as from empty tables", async () => {
  for (const [seed, encoding] of ["UTF-8", "UTF-8", "UTF-16le"].entries()) {
    const random = new SeededRandom(seed);
    const schema = SCANNED_TABLES.map((columns, at) =>
      `CREATE TABLE t${at} ${columns}; CREATE INDEX i${at} ON t${at} (a, b, k);`
    );
    using database = new NativeDatabase(`PRAGMA encoding = '${encoding}'; ${schema.join("")}`);
    const value = (): string => random.chance(0.02) ? "zeroblob(800000)" : random.pick(VALUES);
    const inserts = SCANNED_TABLES.flatMap((_, at) =>
      Array.from({ length: 30 }, () => {
        const key = BigInt(random.word()) * 2n ** 31n - 2n ** 62n;
        return `INSERT INTO t${at} (k, a, b) VALUES (${key}, ${value()}, ${value()});`;
      })
    );
    const task = { changesMax: [1_000, 7, 40][seed]!, detail: seed === 1 ? "stored" : undefined } as const;
    const rowsOf = (found: readonly Found[]) => found.map((change) => ({ ...change, position: "" }));
    const compared = await database.change(`BEGIN; ${inserts.join("")} COMMIT`, task);
    const { partSizes } = database;
    const scanned = await database.change("", { ...task, from: 0 });
    deepStrictEqual([rowsOf(scanned), database.partSizes], [rowsOf(compared), partSizes]);
    strictEqual(scanned.at(-1)!.position, "2");
    for (const at of [0, 29, random.integer(30, 147), 148]) {
      const { place } = parsePosition(scanned[at]!.position).partial!;
      deepStrictEqual(await database.change("", { ...task, from: 0, place }), scanned.slice(at + 1));
    }
  }
});
