/**
 * Runs random statements with the session settings that the main thread uses for inline statements. The
 * tables are worst cases, designed to make a statement block the thread.
 */
import { inlineSessionLimits, RunGuard } from "../../core/executor/inline/run_guard.ts";
import { ReaderSession } from "../../core/sql/reader_session.ts";
import type { SqlParameter } from "../../core/sql/values.ts";
import { WriterSession } from "../../core/sql/writer/writer_session.ts";
import { inlineEngine } from "./inline_engine.ts";
import { SeededRandom } from "./seeded_random.ts";
import { job, SqlDatabase } from "./sql_database.ts";

const count = (rows: number) =>
  `(WITH RECURSIVE i (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM i WHERE i < ${rows}) SELECT i FROM i)`;
const WIDE = Array.from({ length: 450 }, (_, column) => `c${column}`);

/** Every table has the columns `id`, `k` and `v`. */
const SCHEMA = [
  // This table has a deep B-tree and an index with many duplicates.
  "CREATE TABLE same (id INTEGER PRIMARY KEY, k, v)",
  `INSERT INTO same SELECT i, i % 3, 'v' || i FROM ${count(50_000)}`,
  "CREATE INDEX same_k ON same (k)",
  "CREATE INDEX same_v ON same (k, v)",
  // These values span several pages.
  "CREATE TABLE large (id INTEGER PRIMARY KEY, k, v)",
  `INSERT INTO large SELECT i, i % 50, hex(zeroblob(8000)) || i FROM ${count(300)}`,
  "CREATE INDEX large_v ON large (v)",
  // These values span thousands of overflow pages. SQLite must traverse them, because each value is either
  // part of an index key or stored before the requested column.
  "CREATE TABLE huge (id INTEGER PRIMARY KEY, v, k)",
  `INSERT INTO huge SELECT i, zeroblob(i * 400000), i FROM ${count(8)}`,
  "CREATE TABLE long_keys (k PRIMARY KEY, id, v) WITHOUT ROWID",
  `INSERT INTO long_keys SELECT hex(zeroblob(i * 50000)) || i, i, i FROM ${count(12)}`,
  `CREATE TABLE wide (id INTEGER PRIMARY KEY, k, v, ${WIDE.join()})`,
  `INSERT INTO wide (id, k, v, c449) SELECT i, i, i, i FROM ${count(500)}`,
  ...WIDE.slice(0, 30).map((column) => `CREATE INDEX wide_${column} ON wide (${column}, k)`),
  // Deleting a parent row scans the whole child table.
  "CREATE TABLE parent (id INTEGER PRIMARY KEY, k, v)",
  `INSERT INTO parent SELECT i, i, i FROM ${count(100)}`,
  "CREATE TABLE child (id INTEGER PRIMARY KEY, k REFERENCES parent, v)",
  `INSERT INTO child SELECT i, 1 + i % 50, i FROM ${count(20_000)}`,
  // A deletion cascades through a long chain, and an update rewrites a large table.
  "CREATE TABLE chain (id INTEGER PRIMARY KEY, k UNIQUE REFERENCES chain ON DELETE CASCADE, v)",
  `INSERT INTO chain SELECT i, nullif(i - 1, 0), i FROM ${count(5_000)}`,
  "CREATE TRIGGER spreads AFTER UPDATE ON chain BEGIN UPDATE same SET v = new.v; END",
];
const TABLES = ["same", "large", "huge", "long_keys", "wide", "parent", "child", "chain"];
const EXPRESSIONS = [
  "id",
  "k",
  "v",
  "*",
  "max(v)",
  "count(v)",
  "sum(id)",
  "group_concat(v)",
  "json_group_array(v)",
  "v || v",
  "k = v",
  "v, v, v, v, v",
];
const CONDITIONS = [
  "id = ?",
  "k = ?",
  "v = ?",
  "id > ?",
  "k >= ?",
  "id IN (?, 2, 3, 4)",
  "v <> ?",
  "k || v = ?",
];
const ENDS = ["", "", "LIMIT 20", "ORDER BY v", "ORDER BY k DESC LIMIT 5", "ORDER BY v || k LIMIT 1"];
const VALUES: readonly SqlParameter[] = [0, 1, 2, 5, 300, 40_000, "0", "0".repeat(16_000), null, 1.5];

interface ShortRun {
  readonly sql: string;
  readonly pageReads: number;
  /** `ok` or the error code. */
  readonly outcome: string;
}

export class ShortRuns {
  readonly #database: SqlDatabase;
  readonly #guard: RunGuard;

  constructor(database: SqlDatabase) {
    this.#guard = new RunGuard(database.clock);
    this.#database = database;
  }

  static async open(): Promise<ShortRuns> {
    const database = await SqlDatabase.open();
    for (const sql of SCHEMA) database.execute(sql);
    return new ShortRuns(database);
  }

  /**
   * Runs several statements in one new session, so that later statements find the pages that earlier
   * statements cached.
   */
  async run(seed: number, length = 5): Promise<ShortRun[]> {
    const random = new SeededRandom(seed);
    const make = random.integer(0, 1) === 0 ? queryText : writeText;
    const texts = Array.from({ length }, () => make(random));
    const open = () => make === queryText ? this.#openReader() : this.#openWriter();
    let run = await open();
    const runs: ShortRun[] = [];
    for (const sql of texts) {
      const parameters = Array.from(sql.matchAll(/\?/g), () => pick(random, VALUES));
      const readsBefore = this.#database.pages.reads;
      const outcome = run(sql, parameters);
      runs.push({ sql, pageReads: this.#database.pages.reads - readsBefore, outcome });
      if (outcome === "engine_failed") run = await open();
    }
    run.close();
    return runs;
  }

  get #ports() {
    const { clock, random, pages } = this.#database;
    const own = { module: inlineEngine(), source: pages.source(), pageSize: pages.pageSize };
    return {
      ...own,
      clock,
      random,
      cancel: this.#guard,
      workLimit: this.#guard,
      limits: inlineSessionLimits(8_192),
    };
  }

  async #openReader() {
    const session = await ReaderSession.open(this.#ports);
    const run = (sql: string, parameters: readonly SqlParameter[]): string => {
      const where = { viewIndex: this.#database.pages.tip, deadlineMs: Number.MAX_VALUE };
      try {
        this.#guard.query(() =>
          session.query({ sql, parameters, ...where, format: "json", rowShape: "arrays" })
        );
        return "ok";
      } catch (error) {
        return (error as { code: string }).code;
      }
    };
    run("SELECT 1", []);
    return Object.assign(run, { close: () => session.close() });
  }

  async #openWriter() {
    const session = await WriterSession.open(this.#ports);
    let batchNumber = 0;
    const run = (sql: string, parameters: readonly SqlParameter[]): string => {
      const request = { ...job(sql, parameters), runMsMax: Number.MAX_VALUE };
      const [result] = this.#guard.write(() => session.runBatch([request], ++batchNumber)).results;
      return result?.ok === false ? result.error.code : "ok";
    };
    run("SELECT 1 FROM same LIMIT 1", []);
    return Object.assign(run, { close: () => session.close() });
  }
}

function pick<T>(random: SeededRandom, from: readonly T[]): T {
  return from[random.integer(0, from.length - 1)]!;
}

/** This query compares long strings with each other. */
const RECURSIVE = "WITH RECURSIVE r (v, n) AS (SELECT ?, 1 UNION SELECT v || 'x', n + 1 FROM r ORDER BY 2) " +
  "SELECT count(v) FROM r";

function queryText(random: SeededRandom): string {
  if (random.integer(0, 20) === 0) return RECURSIVE;
  const tables = Array.from({ length: random.integer(1, 3) }, () => pick(random, TABLES));
  const [first] = tables;
  const from = tables.map((table, i) => `${table} ${"abc"[i]}`).join();
  const joins = tables.slice(1).map((_, i) => `${"abc"[i + 1]}.${pick(random, ["id", "k", "v"])} = a.id`);
  const qualified = (text: string) => tables.length === 1 ? text : text.replace(/\b(id|k|v)\b/g, "a.$1");
  const where = [...joins, qualified(pick(random, CONDITIONS))].join(" AND ");
  const distinct = random.integer(0, 4) === 0 ? "DISTINCT " : "";
  const end = qualified(pick(random, ENDS));
  const select = `SELECT ${distinct}${qualified(pick(random, EXPRESSIONS))} FROM`;
  return random.integer(0, 3) === 0
    ? `${select} ${first} a ${end}`
    : `${select} ${from} WHERE ${where} ${end}`;
}

function writeText(random: SeededRandom): string {
  const [table, other] = [pick(random, TABLES), pick(random, TABLES)];
  const where = `WHERE ${pick(random, CONDITIONS)}`;
  switch (random.integer(0, 4)) {
    case 0:
      return `DELETE FROM ${table} ${where}`;
    case 1:
      return `UPDATE ${table} SET ${
        pick(random, ["v = ?", "v = v || v", "k = k + 1", "id = id + 1000"])
      } ${where}`;
    case 2:
      return `INSERT INTO ${table} (id, k, v) SELECT id + 100000, k, v FROM ${other} ${where}`;
    case 3:
      return `REPLACE INTO ${table} (id, k, v) VALUES (?, ?, ?)`;
    default:
      return `INSERT INTO ${table} (id, k, v) VALUES (?, ?, ?), (?, 2, 3) ON CONFLICT DO UPDATE SET v = v || 1`;
  }
}
