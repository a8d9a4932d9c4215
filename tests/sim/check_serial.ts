/** Checks that the committed transactions equal a serial run in native SQLite, in commit order. */
import { DatabaseSync } from "node:sqlite";
import type { Fate } from "./history.ts";
import { COUNTERS, type SerialStatement, TABLES, withLiterals } from "./serial_statements.ts";

type Rows = readonly (readonly unknown[])[];

/** A statement's result, with the field names of a JSON response. */
export interface Result {
  readonly rows?: Rows | undefined;
  readonly changes?: number | undefined;
  readonly last_insert_rowid?: number | undefined;
  /** SQLite's extended result code, if the statement violated a constraint. */
  readonly errorCode?: number | undefined;
}

export interface Step {
  readonly statement: SerialStatement;
  /** Undefined if the response was lost. */
  result?: Result | undefined;
}

/** An interactive transaction, a batch or a single statement, as its client saw it. */
export interface Attempt {
  readonly label: number;
  /** The client's counters before the first statement. */
  readonly counters: { readonly changes: number; readonly rowid: number; readonly total: number };
  readonly steps: Step[];
  fate: Fate;
  /** The log index of the commit, if the client received it. */
  index?: number | undefined;
  /** Set for a transaction that read how many commits it saw, and then rolled back. */
  seenCommits?: number;
}

export interface SerialRun {
  readonly schema: readonly string[];
  readonly attempts: readonly Attempt[];
  /** If false, the serial run chooses its own rowids. */
  readonly mayReserveRowids: boolean;
  /** The final result of `contentsQuery` for each table. */
  readonly tables: ReadonlyMap<string, Rows>;
}

export function contentsQuery(table: string): string {
  return table === "commits"
    ? "SELECT * FROM commits ORDER BY 1"
    : `SELECT rowid AS row, * FROM ${table} ORDER BY 1`;
}

/** @throws Error that describes the first difference */
export function checkSerial(run: SerialRun): void {
  const committed = commitOrder(run);
  checkRowidReuse(run);
  const rolledBack = Map.groupBy(run.attempts, ({ seenCommits }) => seenCommits);
  using serial = new SerialDatabase(run);
  for (let position = 0; position <= committed.length; position++) {
    for (const attempt of rolledBack.get(position) ?? []) serial.repeat(attempt, "ROLLBACK");
    if (position < committed.length) serial.repeat(committed[position]!, "COMMIT");
  }
  for (const table of TABLES) {
    assertSame(run.tables.get(table), serial.rows(contentsQuery(table)), `Table ${table}`);
  }
}

/** Returns the committed attempts, and checks that each client was given the true outcome. */
function commitOrder({ attempts, tables }: SerialRun): Attempt[] {
  const remaining = new Map(attempts.map((attempt) => [attempt.label, attempt]));
  let lastIndex = 0;
  const committed = tables.get("commits")!.map(([, label]) => {
    const attempt = remaining.get(label as number);
    if (attempt === undefined) throw new Error(`Transaction ${label} committed twice`);
    if (attempt.fate === "no") throw new Error(`Transaction ${label} was reported as failed, but committed`);
    const { index = lastIndex } = attempt;
    if (index < lastIndex) {
      throw new Error(`Transaction ${label} has index ${index}, but follows ${lastIndex}`);
    }
    lastIndex = index;
    remaining.delete(attempt.label);
    return attempt;
  });
  const lost = remaining.values().find(({ fate }) => fate === "ok");
  if (lost !== undefined) throw new Error(`Transaction ${lost.label} was acknowledged and is lost`);
  return committed;
}

function checkRowidReuse({ schema, tables }: SerialRun): void {
  const used = new Set<string>();
  for (const [, table, id] of tables.get("inserts")!) {
    if (!schema.some((sql) => sql.startsWith(`CREATE TABLE ${table} `) && /AUTOINCREMENT/.test(sql))) {
      continue;
    }
    if (used.has(`${table} ${id}`)) throw new Error(`AUTOINCREMENT table ${table} reused ID ${id}`);
    used.add(`${table} ${id}`);
  }
}

function assertSame(actual: unknown, expected: unknown, what: string): void {
  const [a, b] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (a !== b) throw new Error(`${what} differs from the serial run:\n  cluster ${a}\n  serial  ${b}`);
}

const SQLITE_CONSTRAINT = 19;

class SerialDatabase {
  readonly #database = new DatabaseSync(":memory:");
  readonly #run: SerialRun;
  /** The committed rowids, by the row's unique value. */
  readonly #rowids: ReadonlyMap<unknown, unknown>;
  /** The difference between the client's `total_changes()` and this connection's. */
  #totalOffset = 0;

  constructor(run: SerialRun) {
    this.#run = run;
    this.#rowids = new Map(run.tables.get("inserts")!.map(([, , id, value]) => [value, id]));
    this.#database.exec([...run.schema, "CREATE TEMP TABLE scratch (unused)"].join(";"));
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }

  rows(sql: string): unknown[][] {
    return this.#database.prepare(sql).all().map(Object.values);
  }

  repeat({ label, counters, steps }: Attempt, end: "COMMIT" | "ROLLBACK"): void {
    this.#setCounters(counters);
    this.#database.exec("BEGIN");
    const history: string[] = [];
    for (const step of steps) {
      const sql = this.#sqlOf(step);
      history.push(sql);
      const expected = this.#resultOf(sql, step.statement);
      if (step.result === undefined) continue;
      const what = `In transaction ${label} (${history.join("; ")}; ${end}), the last result`;
      assertSame(comparable(sql, step.result), comparable(sql, expected), what);
    }
    this.#database.exec(end);
  }

  #setCounters({ changes, rowid, total }: Attempt["counters"]): void {
    this.#database.exec(`
      DELETE FROM scratch;
      WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${changes})
        INSERT INTO scratch (rowid) SELECT -1000 - n FROM c;
      INSERT INTO scratch (rowid) VALUES (${rowid});
      DELETE FROM scratch WHERE rowid BETWEEN -1000 - ${changes} AND -1001`);
    this.#totalOffset = total - (this.rows("SELECT total_changes()")[0]![0] as number);
  }

  #sqlOf({ statement: { sql, parameters, withChoices, inserts }, result }: Step): string {
    const rowidOf = (row: number): string => {
      const { table, rowCount, value } = inserts!;
      const last = result?.last_insert_rowid ?? this.#rowids.get(value) as number | undefined;
      if (last === undefined || !this.#run.mayReserveRowids) return "NULL";
      const rowid = last + 1 - rowCount + row;
      // A statement that inserted nothing reports an earlier rowid. If it did insert, the results will differ.
      return this.rows(`SELECT 1 FROM ${table} WHERE rowid = ${rowid}`).length > 0 ? "NULL" : String(rowid);
    };
    return withLiterals(withChoices?.({ rowidOf, returned: result?.rows?.[0]?.[0] }) ?? sql, parameters);
  }

  #resultOf(sql: string, statement: SerialStatement): Result {
    let outcome: Result;
    try {
      const rows = this.rows(sql);
      if (statement.sql === COUNTERS.sql) (rows[0]![2] as number) += this.#totalOffset;
      outcome = { rows };
    } catch (error) {
      const { errcode = 0 } = error as { errcode?: number };
      if ((errcode & 0xff) !== SQLITE_CONSTRAINT) {
        throw new Error(`The serial run failed: ${sql}`, { cause: error });
      }
      outcome = { errorCode: errcode };
    }
    const [changes, rowid] = this.rows(COUNTERS.sql)[0] as number[];
    return { ...outcome, changes, last_insert_rowid: rowid };
  }
}

/** Only a statement that can change rows has counters in its result. */
function comparable(sql: string, { rows = [], errorCode, changes, last_insert_rowid }: Result): Result {
  const hasCounters = /^(?:INSERT|REPLACE|UPDATE|DELETE)/.test(sql);
  return { rows, errorCode, ...hasCounters && { changes, last_insert_rowid } };
}
