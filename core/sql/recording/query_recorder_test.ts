import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { callEach, RecordingFixture } from "../../../tests/support/recording_fixture.ts";
import { codeOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { BtreePage, PageType, TREE_DEPTH_MAX } from "../changes/btree_file.ts";
import { DEFAULT_ENGINE, ENGINE_NAMES, type EngineName } from "../engine.ts";
import { PageRecording } from "./page_recording.ts";

/** Fills both tables with the even keys from 2 to 1,000. */
async function open(
  engine: EngineName = DEFAULT_ENGINE,
  start: number | Uint8Array = 4_096,
): Promise<RecordingFixture> {
  const fixture = await RecordingFixture.open(engine, start);
  fixture.database.batch([
    "CREATE TABLE t (id INTEGER PRIMARY KEY, v)",
    "CREATE TABLE w (id PRIMARY KEY, v) WITHOUT ROWID",
    "WITH RECURSIVE n(i) AS (SELECT 2 UNION ALL SELECT i + 2 FROM n LIMIT 500) INSERT INTO t SELECT i, 'some text ' || i FROM n",
    "INSERT INTO w SELECT * FROM t",
  ]);
  return fixture;
}

function rootOf(fixture: RecordingFixture, table: string): number {
  return Number(fixture.rows(`SELECT rootpage FROM sqlite_schema WHERE name = '${table}'`));
}

Deno.test("a result depends on its rows and gaps, and not on the rest of their page", async () => {
  for (const pageSize of [512, 65_536]) {
    using fixture = await open(DEFAULT_ENGINE, pageSize);
    for (const table of ["t", "w"]) {
      const select = (where: string): string => `SELECT * FROM ${table} WHERE id ${where}`;
      const runs = [
        select("= 4"),
        select("IN (SELECT value FROM json_each('[21]'))"),
        callEach(select("> 999")),
      ]
        .map((sql) => fixture.record(sql));
      const currentAfter = (id: number): boolean[] => {
        fixture.database.execute(`REPLACE INTO ${table} VALUES (${id}, 0)`);
        return runs.map((run) => fixture.isCurrent(run));
      };
      deepStrictEqual(currentAfter(12), [true, true, true]);
      deepStrictEqual(currentAfter(4), [false, true, true]);
      deepStrictEqual(currentAfter(21), [false, false, true]);
      deepStrictEqual(currentAfter(2_000), [false, false, false]);
    }
  }
});

Deno.test("a result is outdated when its leaf is replaced by another with the same key range", async () => {
  using fixture = await open();
  const { pages } = fixture.database;
  const run = fixture.record("SELECT * FROM t WHERE id IN (2, 1000)");
  const [pageNumber, moved] = [rootOf(fixture, "t"), pages.pageCountAt(pages.tip) + 1];
  const bytes = pages.pageAt(pageNumber, pages.tip)!.slice();
  const root = new BtreePage(pageNumber, bytes, bytes.length);
  const leaf = pages.pageAt(root.child(root.cellCount), pages.tip)!;
  new DataView(bytes.buffer).setUint32(8, moved);
  pages.append(pages.tip + 1, [{ pageNumber, bytes }, { pageNumber: moved, bytes: leaf }], moved);
  ok(!fixture.isCurrent(run));
});

Deno.test("a probe that stops at an interior entry is noticed in any statement and query plan", async () => {
  using fixture = await open();
  fixture.database.batch([
    "CREATE INDEX partial ON w (id + 0) WHERE id > 10",
    "CREATE VIEW probed AS SELECT id, (SELECT w.v FROM w WHERE w.id + 0 = t.id AND w.id > 10) AS v FROM t",
    "CREATE VIRTUAL TABLE f USING fts5(v, content = probed, content_rowid = id)",
  ]);
  // The entry for 2 gives the leaf a mark. The entry for 20 is a divider, so finding it reads no part.
  const both = "(2 IN (SELECT id FROM w)) + (20 IN (SELECT id FROM w))";
  const planned = "SELECT (SELECT v FROM w WHERE id = 2), v FROM w WHERE id + 0 = 20 AND id > ?";
  fixture.record(planned, [999]);
  const runs = [
    fixture.record(planned, [10]),
    fixture.record(`SELECT ${both}`),
    fixture.record("SELECT v FROM f WHERE rowid = 20 UNION ALL SELECT v FROM w WHERE id = 2"),
    fixture.record(callEach(`SELECT ${both}`, "SELECT 1")),
    fixture.record(callEach(`SELECT json(iif(${both} = 2, 'malformed', '1'))`)),
  ];
  fixture.database.execute("UPDATE w SET v = 0 WHERE id = 20");
  deepStrictEqual(runs.map((run) => fixture.isCurrent(run)), runs.map(() => false));
});

Deno.test("a recorded query sees the real layout of the file", async () => {
  using fixture = await open();
  const offset = "SELECT sqlite_offset(v) FROM t WHERE id = 8";
  const check = (sql: string): void => deepStrictEqual(fixture.record(sql).rows, fixture.rows(sql), sql);
  [
    "PRAGMA page_count",
    'SELECT * FROM "Pragma_page_count"',
    "PRAGMA integrity_check",
    "SELECT count(*) FROM dbstat",
    "EXPLAIN QUERY PLAN SELECT * FROM t",
    offset,
    callEach("SELECT v FROM t WHERE id = 8", offset),
  ].forEach(check);
  fixture.database.execute(`CREATE VIEW hidden AS ${offset}`);
  check("SELECT * FROM hidden");
});

Deno.test("a query on an R-tree follows its rows", async () => {
  using fixture = await open();
  fixture.database.batch([
    "CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
    "INSERT INTO r SELECT id, id, id + 1 FROM t",
  ]);
  const sql = "SELECT id FROM r WHERE low >= 500 AND high <= 510";
  for (const write of ["INSERT INTO r VALUES (1, 503, 504)", "DELETE FROM r WHERE id = 506"]) {
    const run = fixture.record(sql);
    deepStrictEqual(run.rows, fixture.rows(sql));
    fixture.database.execute(write);
    ok(!fixture.isCurrent(run));
  }
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: an ordinary query sees no invented page, wherever a recorded run stopped`, async () => {
    using fixture = await open(engine);
    const { clock } = fixture.database;
    const sql = "SELECT * FROM t JOIN w USING (id) WHERE id < 12";
    const expected = fixture.rows("SELECT * FROM pragma_page_count, pragma_integrity_check");
    const check = (): void =>
      deepStrictEqual(
        fixture.rows("SELECT * FROM pragma_page_count, pragma_integrity_check", fixture.reader),
        expected,
      );
    fixture.record(sql);
    check();
    // Each page read advances the clock.
    clock.stepMs = 1;
    for (let reads = 1; reads < 14; reads++) {
      strictEqual(codeOf(() => fixture.record(sql, [], clock.nowMs() + reads)), "statement_timeout");
      check();
    }
    strictEqual(codeOf(() => fixture.record("SELECT json(v) FROM t")), "sql_error");
    check();
  });
}

Deno.test("a tree of the maximum depth is recorded by page", async () => {
  using fixture = await open();
  const { pages } = fixture.database;
  const [root, pageCount] = [rootOf(fixture, "t"), pages.pageCountAt(pages.tip)];
  // Chain copies of the root through their rightmost child pointers.
  const chain = Array.from({ length: TREE_DEPTH_MAX - 1 }, (_, level) => {
    const bytes = pages.pageAt(root, pages.tip)!.slice();
    strictEqual(bytes[0], PageType.tableInterior);
    if (level < TREE_DEPTH_MAX - 2) new DataView(bytes.buffer).setUint32(8, pageCount + level + 1);
    return { pageNumber: level === 0 ? root : pageCount + level, bytes };
  });
  const header = pages.pageAt(1, pages.tip)!.slice();
  new DataView(header.buffer).setUint32(28, pageCount + chain.length - 1);
  pages.append(pages.tip + 1, [{ pageNumber: 1, bytes: header }, ...chain], pageCount + chain.length - 1);
  for (const sql of ["SELECT max(id) FROM t", callEach("SELECT max(id) FROM t")]) {
    const { rows, reads } = fixture.record(sql);
    deepStrictEqual([rows, reads?.marks.length], [fixture.rows(sql), 0]);
  }
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a scan's first run reads a bounded number of extra pages`, async () => {
    using fixture = await open(engine);
    fixture.database.batch([
      "CREATE TABLE large AS SELECT (t.id * 31 + w.id) * 7919 % 1009 AS g, t.v FROM t, w LIMIT 20000",
      "CREATE INDEX scattered ON large (g)",
    ]);
    const { readPage } = PageRecording.prototype;
    let readCount = 0;
    PageRecording.prototype.readPage = function (pageNumber, into) {
      readCount++;
      return readPage.call(this, pageNumber, into);
    };
    using _restore = { [Symbol.dispose]: () => void (PageRecording.prototype.readPage = readPage) };
    const byIndex = "SELECT v FROM large ORDER BY g LIMIT 5000";
    for (const sql of ["SELECT max(v) FROM large", "SELECT count(*) FROM large", byIndex]) {
      readCount = 0;
      const { rows, reads } = fixture.record(sql);
      deepStrictEqual(rows, fixture.rows(sql));
      ok(
        readCount <= reads!.pages.length + 330,
        `${sql}: ${readCount} reads of ${reads!.pages.length} pages`,
      );
    }
    deepStrictEqual(fixture.record(callEach(byIndex)).rows, fixture.rows(callEach(byIndex)));
  });
}

Deno.test("a scan that is larger than the page copies does not evict its own pages", async () => {
  using fixture = await open(DEFAULT_ENGINE, 65_536);
  const { pages } = fixture.database;
  fixture.database.execute("CREATE TABLE large AS SELECT id, zeroblob(40000) FROM t LIMIT 80");
  const sql = "SELECT sum(id) FROM large";
  fixture.record(sql);
  pages.reads = 0;
  const run = fixture.record(sql);
  // The copies hold 64 of the 81 pages.
  strictEqual(pages.reads, 17);
  fixture.database.execute("UPDATE large SET id = 161 WHERE id = 160");
  ok(!fixture.isCurrent(run));
});

/** Edits to page 1 of an empty database (https://sqlite.org/fileformat2.html#the_database_header). */
const LAYOUTS: Record<string, (page: DataView) => void> = {
  "auto_vacuum": (page) => page.setUint32(52, 1),
  "reserved bytes": (page) => {
    page.setUint8(20, 32);
    // The cell content area ends before the reserved bytes.
    page.setUint16(105, page.byteLength - 32);
  },
};

for (const [layout, edit] of Object.entries(LAYOUTS)) {
  Deno.test(`a database with ${layout} is recorded by page`, async () => {
    const empty = await SqlDatabase.open();
    empty.execute("PRAGMA user_version = 1");
    const file = empty.pages.toFile(empty.pages.tip);
    edit(new DataView(file.buffer));
    using fixture = await open(DEFAULT_ENGINE, file);
    fixture.database.execute("UPDATE w SET v = zeroblob(9000) WHERE id = 2");
    const sql = "SELECT * FROM t WHERE id < 6";
    const writes: [write: string, isKept: boolean][] = [
      ["UPDATE t SET v = printf('%.9000c', 'x') WHERE id = 4", false],
      ["UPDATE t SET v = 0 WHERE id = 1000", true],
      // With auto_vacuum, this moves the overflow pages of row 4.
      ["DELETE FROM w", layout !== "auto_vacuum"],
      ["UPDATE t SET v = printf('%.8999cy', 'x') WHERE id = 4", false],
      ["UPDATE t SET v = 0 WHERE id = 12", false],
    ];
    for (const [write, isKept] of writes) {
      const run = fixture.record(sql);
      deepStrictEqual([run.rows, run.reads?.marks.length], [fixture.rows(sql), 0]);
      fixture.database.execute(write);
      strictEqual(fixture.isCurrent(run), isKept, write);
    }
    deepStrictEqual(fixture.rows("PRAGMA integrity_check"), [["ok"]]);
  });
}
