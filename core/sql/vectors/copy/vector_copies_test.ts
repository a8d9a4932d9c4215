import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { MemoryPages } from "../../../../tests/support/memory_pages.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { codeOf, decodeJson, queryJson, SqlDatabase } from "../../../../tests/support/sql_database.ts";
import { VectorWorkload } from "../../../../tests/support/vector_workload.ts";
import { ENGINE_NAMES } from "../../engine.ts";
import type { ReaderSession } from "../../reader_session.ts";
import { CONTESTED_MS, VectorCopies } from "./vector_copies.ts";

const SHAPES = [[512, 4], [512, 150], [1_024, 33], [4_096, 8]] as const;

for (const [engineNumber, engine] of ENGINE_NAMES.entries()) {
  for (const [at, [pageSize, dimensions]] of SHAPES.entries()) {
    Deno.test(`${engine}: searches equal the scan in any view (${pageSize}-byte pages, ${dimensions} dimensions)`, async () => {
      const random = new SeededRandom(1 + at + SHAPES.length * engineNumber);
      const database = await SqlDatabase.open({ engine, pages: new MemoryPages(pageSize) });
      const workload = new VectorWorkload(random, dimensions);
      let [searchCount, usedCount] = [0, 0];
      const options = { clock: database.clock, bytesMax: Infinity, leavesMin: 1, onUsed: () => usedCount++ };
      const readers = [await database.openSearcher(new VectorCopies(options)), await database.openReader()];
      database.batch(workload.create(60));
      const first = database.pages.tip;
      for (let step = 0; step < 80; step++) {
        const statements = workload.change();
        if (statements.length === 1) database.execute(statements[0]!);
        else database.batch(statements);
        const { tip } = database.pages;
        const view = random.chance(0.2) ? random.integer(first, tip) : tip;
        for (const sql of workload.searches()) {
          const [found, scanned] = readers.map((reader) => outcomeOf(reader, sql, view));
          deepStrictEqual(found, scanned, `step ${step}, view ${view} of ${tip}: ${sql.slice(0, 70)}`);
          searchCount++;
        }
      }
      ok(usedCount >= searchCount * 0.9, `${usedCount} of ${searchCount} searches used a copy`);
    });
  }
}

function outcomeOf(reader: ReaderSession, sql: string, view: number): unknown {
  try {
    return queryJson(reader, sql, [], view).rows;
  } catch (error) {
    return String(error);
  }
}

/** Opens the tables `a` and `b`, with 500 leaves each. Row `n` has the vector `[sin(n), cos(n)]`. */
async function openTables(bytesMax = Infinity, condition = "") {
  const database = await SqlDatabase.open({ limits: { cacheKib: 64 } });
  for (const name of ["a", "b"]) {
    database.batch([
      `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, padding, e F32_BLOB(2))`,
      `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
        INSERT INTO ${name} SELECT i, zeroblob(1500), vector32(json_array(sin(i), cos(i))) FROM n`,
      `CREATE INDEX ${name}_e ON ${name} (libsql_vector_idx(e)) ${condition}`,
    ]);
  }
  const copies = new VectorCopies({ clock: database.clock, bytesMax });
  const reader = await database.openSearcher(copies);
  /** Searches for row 7, and returns the number of pages that were read. */
  const reads = (name: string, timeoutMs = Infinity): number => {
    const before = database.pages.reads;
    const { fields } = reader.query({
      sql: `SELECT id FROM vector_top_k('${name}_e', json_array(sin(7), cos(7)), 1)`,
      parameters: [],
      viewIndex: database.pages.tip,
      deadlineMs: database.clock.nowMs() + timeoutMs,
      format: "json",
      rowShape: "arrays",
    });
    deepStrictEqual(decodeJson(fields.bytes).rows, [[7]]);
    return database.pages.reads - before;
  };
  return { database, copies, reads };
}

Deno.test("the first search reads the table once, and later ones only the candidates and the changes", async () => {
  const { database, reads } = await openTables();
  ok(reads("a") < 620);
  for (const sql of ["UPDATE a SET e = NULL WHERE id = 900", "DELETE FROM b", "CREATE TABLE c (x)"]) {
    database.execute(sql);
    ok(reads("a") < 80, sql);
  }
});

Deno.test("copying a partial index reads each leaf a few times, even if its condition limits the rowid", async () => {
  for (
    const condition of ["id > 0", "id <= 1000", "id BETWEEN 2 AND 999 AND id <> 8", "padding IS NOT NULL"]
  ) {
    const { reads } = await openTables(Infinity, `WHERE ${condition}`);
    const count = reads("a");
    ok(count < 1_300, `${condition}: ${count} pages`);
  }
});

Deno.test("a row that is appended in a new leaf is found, although no known leaf changes", async () => {
  const { database, copies } = await openTables();
  const reader = await database.openSearcher(copies);
  const sql = "SELECT id FROM a ORDER BY vector_distance_l2(e, '[5,5]') LIMIT 1";
  outcomeOf(reader, sql, database.pages.tip);
  database.execute("INSERT INTO a VALUES (1001, zeroblob(1500), vector32('[5,5]'))");
  deepStrictEqual(outcomeOf(reader, sql, database.pages.tip), [[1001]]);
});

Deno.test("an index that does not fit is scanned until another copy falls out of use", async () => {
  const { database, copies, reads } = await openTables(130_000);
  reads("a");
  ok(reads("b") < 560, "the attempt to copy reads only a sample");
  ok(reads("b") > 450 && reads("a") < 80);
  database.clock.advance(CONTESTED_MS);
  reads("b");
  ok(reads("b") < 80 && reads("a") > 450);
  ok(copies.memoryBytes <= 130_000);
});

Deno.test("a build stops at a timeout or cancellation, and the next search resumes it", async () => {
  const { database, reads } = await openTables();
  database.clock.stepMs = 1;
  strictEqual(codeOf(() => reads("a", 400)), "statement_timeout");
  database.isCancelled = true;
  strictEqual(codeOf(() => reads("a", 400)), "cancelled");
  database.isCancelled = false;
  database.execute("DELETE FROM a WHERE id BETWEEN 20 AND 40");
  ok(reads("a", 400) < 260);
});

Deno.test("copying a partial index leaves time for a search that needs only a few rows", async () => {
  const { database, reads } = await openTables(Infinity, "WHERE id < 20");
  database.clock.stepMs = 1;
  const counts = Array.from({ length: 30 }, () => reads("a", 400));
  ok(counts[0]! > 50 && counts.at(-1)! < 10, String(counts));
});
