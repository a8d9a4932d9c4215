import { LIMITS } from "../../../core/base/limits.ts";
import type { Database } from "../../client/mod.ts";
import { type Operation, type Outcome, randomUpTo, statementFields, type Workload } from "./workload.ts";

export const STANDARD_WORKLOADS = ["insert", "update", "read", "mixed"] as const;
export type StandardName = typeof STANDARD_WORKLOADS[number];

/** The command keeps 16 bytes of counters for each initial row. */
export const STANDARD_ROWS_MAX = 10_000_000;
/** Rows per request when filling and checking, so that each request is short even on a slow link. */
const STEP_ROWS = 5_000;
/** The number of inserts with an unknown outcome whose IDs are kept. Any further ones are only counted. */
const UNKNOWN_IDS_MAX = 100_000;
/** Keeps the sum of the inserted IDs a safe integer. */
const CHECKSUM_MODULUS = 65_521;

const newRow = (id: string): string => `${id}, abs(random() % 1000000000), 0, hex(randomblob(22))`;

/** The table of the standard workloads, and the record of the writes that it must contain. */
export class StandardTable {
  readonly #database: Database;
  readonly #rows: number;
  /** The number of updates of each initial row, by ID. */
  readonly #updates: Readonly<Record<"acknowledged" | "unknown", Float64Array>>;
  readonly #inserts = { acknowledged: 0, checksum: 0, unknownIds: [] as number[], untracked: 0 };
  #lastId: number;

  constructor(database: Database, rows: number) {
    this.#database = database;
    this.#rows = this.#lastId = rows;
    this.#updates = { acknowledged: new Float64Array(rows + 1), unknown: new Float64Array(rows + 1) };
  }

  /** An abort takes effect between writes, so that none is in flight when the database is dropped. */
  async fill(signal: AbortSignal): Promise<void> {
    await this.#database.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, v TEXT)");
    const sql = `WITH s (i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM s WHERE i < ?2)
      INSERT INTO item SELECT ${newRow("i")} FROM s`;
    for (const range of steps(1, this.#rows)) {
      signal.throwIfAborted();
      await this.#database.execute(sql, range);
    }
    // With the index in place, every step above would replicate most of its pages again. It is one long
    // request, so the workload's timeout does not apply.
    await this.#database.execute("CREATE INDEX item_k ON item (k)", [], { timeoutMs: LIMITS.requestMsMax });
  }

  workload(name: StandardName): Workload {
    const read: Operation = {
      route: "query",
      fields: statementFields("SELECT v FROM item WHERE id = :id", { id: 0 }),
      isWrite: false,
      nextValues: () => [randomUpTo(this.#rows)],
    };
    const update: Operation = {
      route: "execute",
      fields: statementFields("UPDATE item SET n = n + 1 WHERE id = :id", { id: 0 }),
      isWrite: true,
      nextValues: read.nextValues,
      record: ([id], outcome) => {
        if (outcome !== "rejected") this.#updates[outcome][id!]!++;
      },
    };
    const insert: Operation = {
      route: "execute",
      fields: statementFields(`INSERT INTO item VALUES (${newRow(":id")})`, { id: 0 }),
      isWrite: true,
      nextValues: () => [++this.#lastId],
      record: ([id], outcome) => this.#recordInsert(id!, outcome),
    };
    const mixed = [insert, ...Array<Operation>(9).fill(read)];
    return { insert: [insert], update: [update], read: [read], mixed }[name];
  }

  #recordInsert(id: number, outcome: Outcome): void {
    const inserts = this.#inserts;
    if (outcome === "acknowledged") {
      inserts.acknowledged++;
      inserts.checksum += id % CHECKSUM_MODULUS;
    } else if (outcome === "unknown") {
      if (inserts.unknownIds.length < UNKNOWN_IDS_MAX) inserts.unknownIds.push(id);
      else inserts.untracked++;
    }
  }

  /** Describes the first difference between the rows and the acknowledged writes, if there is one. */
  async findMismatch(signal: AbortSignal): Promise<string | undefined> {
    return await this.#checkInitialRows(signal) ?? await this.#checkInserts(signal);
  }

  async #checkInitialRows(signal: AbortSignal): Promise<string | undefined> {
    const sql = "SELECT id, n FROM item WHERE id BETWEEN ? AND ? ORDER BY id";
    for (const [first, last] of steps(1, this.#rows)) {
      const { rows } = await this.#database.query<{ id: number; n: number }>(sql, [first, last], { signal });
      for (let id = first; id <= last; id++) {
        const row = rows[id - first];
        if (row?.id !== id) return `row ${id} is missing`;
        const acknowledged = this.#updates.acknowledged[id]!;
        if (row.n < acknowledged || row.n > acknowledged + this.#updates.unknown[id]!) {
          return `row ${id} has ${row.n} updates, but ${acknowledged} were acknowledged`;
        }
      }
    }
  }

  /** Leaves out the inserts with an unknown outcome, so that they can neither hide a loss nor look like one. */
  async #checkInserts(signal: AbortSignal): Promise<string | undefined> {
    const { acknowledged, checksum, unknownIds, untracked } = this.#inserts;
    const sql = `SELECT count(*) AS count, total(id % ${CHECKSUM_MODULUS}) AS checksum FROM item
      WHERE id BETWEEN ? AND ? AND id NOT IN (SELECT value FROM json_each(?))`;
    const found = { count: 0, checksum: 0 };
    for (const [first, last] of steps(this.#rows + 1, this.#lastId)) {
      const unknown = JSON.stringify(unknownIds.filter((id) => id >= first && id <= last));
      const { rows } = await this.#database.query<typeof found>(sql, [first, last, unknown], { signal });
      found.count += rows[0]!.count;
      found.checksum += rows[0]!.checksum;
    }
    if (found.count < acknowledged || found.count > acknowledged + untracked) {
      return `the table has ${found.count} inserted rows, but ${acknowledged} were acknowledged`;
    }
    if (found.count === acknowledged && found.checksum !== checksum) {
      return "acknowledged rows are missing, and other rows are present instead";
    }
  }
}

/** Divides an inclusive range of IDs. */
function* steps(first: number, last: number): Generator<[first: number, last: number]> {
  for (let id = first; id <= last; id += STEP_ROWS) yield [id, Math.min(last, id + STEP_ROWS - 1)];
}
