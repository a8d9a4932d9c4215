/** Checks that readers, which keep unchanged pages across commits, return what native SQLite returns. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { NodeCluster } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import type { LogIndex } from "../../core/base/ids.ts";

const STEPS = 70;
const RETAIN_MS = 2_000;
const WORDS = ["ash", "birch", "cedar", "elm", "fir", "oak"];
const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, k INTEGER, v TEXT)",
  "CREATE VIRTUAL TABLE docs USING fts5(body)",
];
const QUERIES = [
  "SELECT count(*), sum(id * k), sum(length(v)), sum(unicode(substr(v, -1))) FROM t",
  "SELECT id, k FROM t WHERE id = 40",
  "SELECT id FROM t WHERE k BETWEEN 100 AND 200 ORDER BY k, id LIMIT 20",
  "SELECT rowid FROM docs WHERE docs MATCH 'oak' ORDER BY rowid",
  "SELECT count(*), sum(length(body)) FROM docs WHERE docs MATCH 'elm OR fir'",
  "SELECT name FROM sqlite_schema ORDER BY name",
  "SELECT * FROM extra ORDER BY 1",
  "PRAGMA integrity_check(t)",
];

function randomWrite(random: SeededRandom): string {
  const id = random.integer(1, 300);
  const word = (): string => random.pick(WORDS);
  const series = `WITH RECURSIVE n (i) AS (SELECT ${id} UNION ALL SELECT i + 1 FROM n WHERE i < ${id + 60})`;
  const text = (length: number): string => `printf('%.${length}c', '${word()}')`;
  if (random.chance(0.75)) {
    return random.pick([
      `${series} REPLACE INTO t SELECT i, i * ${id} % 997, ${text(300)} FROM n`,
      `REPLACE INTO t VALUES (${id}, ${id}, ${text(random.integer(1, 20_000))})`,
      `UPDATE t SET k = k + 1 WHERE id % 40 = ${id % 40}`,
      `${series} REPLACE INTO docs (rowid, body) SELECT i, iif(i % 3, '${word()} ', '${word()} ') || i FROM n`,
      `REPLACE INTO docs (rowid, body) VALUES (${id}, '${word()} ${word()}')`,
      `DELETE FROM docs WHERE rowid % 7 = ${id % 7}`,
    ]);
  }
  return random.pick([
    `DELETE FROM t WHERE id > ${id}`,
    "VACUUM",
    "INSERT INTO docs (docs) VALUES ('optimize')",
    random.pick(["CREATE INDEX IF NOT EXISTS t_k ON t (k)", "DROP INDEX IF EXISTS t_k"]),
    random.pick([
      `CREATE TABLE IF NOT EXISTS extra AS SELECT id, k + ${id} FROM t`,
      "DROP TABLE IF EXISTS extra",
    ]),
  ]);
}

interface State {
  readonly index: LogIndex;
  /** The number of statements that led to this state. */
  readonly statementCount: number;
  /** Native SQLite's result for each of QUERIES. */
  readonly expected: readonly unknown[];
}

/** Applies the same changes to a node and to native SQLite. */
class Comparison {
  #native = new DatabaseSync(":memory:");
  #statements: string[] = [];
  /** The states that the node still retains, oldest first. */
  #states: State[] = [];
  #rollbacks = 0;

  constructor(readonly cluster: NodeCluster, readonly random: SeededRandom) {}

  async write(sql: string): Promise<void> {
    this.#native.exec(sql);
    this.#statements.push(sql);
    this.#record((await this.cluster.execute(sql)).index);
  }

  /** Runs a few queries, so that the cache holds a different subset of pages each time. */
  async compare(): Promise<void> {
    const isPast = this.random.chance(0.3);
    const { index, expected } = isPast ? this.random.pick(this.#states) : this.#states.at(-1)!;
    for (const [at, sql] of QUERIES.entries()) {
      if (this.random.chance(0.5)) continue;
      const options = isPast ? { level: "as_of", asOf: { index } } as const : {};
      const rows = await this.cluster.rows(1, sql, options).catch(missingTable);
      deepStrictEqual(rows, expected[at], `${sql} at index ${index}`);
    }
  }

  /** Lets the history expire first, because a checkpoint stops at the oldest retained state. */
  async checkpoint(): Promise<void> {
    await this.cluster.advance(2 * RETAIN_MS, 200);
    ok((await this.cluster.checkpoint(1)).index > 0);
    this.#states = this.#states.slice(-1);
  }

  async rollBack(): Promise<void> {
    const { index, statementCount } = this.random.pick(this.#states.slice(-4));
    const options = { target: { index }, keepAs: `undone${this.#rollbacks++}`, timeoutMs: 10_000 };
    const response = await this.cluster.finish(this.cluster.node(1).rollback("main", options));
    this.#restart(this.#statements.slice(0, statementCount));
    this.#record(response.index);
  }

  async recreate(): Promise<void> {
    await this.cluster.finish(this.cluster.node(1).dropDatabase("main", 10_000));
    this.#restart([]);
    for (const sql of SCHEMA) await this.write(sql);
  }

  #restart(statements: string[]): void {
    this.#native.close();
    this.#native = new DatabaseSync(":memory:");
    for (const sql of statements) this.#native.exec(sql);
    this.#statements = statements;
    this.#states = [];
  }

  #record(index: LogIndex): void {
    const expected = QUERIES.map((sql) => {
      try {
        return this.#native.prepare(sql).all().map((row) => Object.values(row));
      } catch (error) {
        return missingTable(error);
      }
    });
    this.#states = [...this.#states.slice(-5), { index, statementCount: this.#statements.length, expected }];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#native.close();
    await this.cluster.close();
  }
}

function missingTable(error: unknown): string {
  if (/no such table/.test(String(error))) return "no such table";
  throw error;
}

for (const seed of [1, 2, 3]) {
  Deno.test(`readers agree with native SQLite as views move in both directions (promise 2): seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    await using comparison = new Comparison(
      await NodeCluster.start(1, { retainMs: RETAIN_MS }, seed),
      random,
    );
    for (const sql of SCHEMA) await comparison.write(sql);
    for (let step = 1; step <= STEPS; step++) {
      for (let count = random.integer(1, 3); count > 0; count--) await comparison.write(randomWrite(random));
      if (step % 50 === 0) await comparison.recreate();
      else if (step % 20 === 0) await comparison.rollBack();
      else if (random.chance(0.1)) await comparison.checkpoint();
      await comparison.compare();
      await comparison.compare();
    }
  });
}
