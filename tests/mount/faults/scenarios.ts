/** The work that a fault interrupts. Every transaction adds its own order, so the orders show which ones committed. */
import type { SeededRandom } from "../../support/seeded_random.ts";

export interface Mode {
  readonly journal: "wal" | "delete" | "truncate" | "persist";
  /** With `shared`, a second process keeps a connection open, so that the WAL index outlives the writer. */
  readonly access: "alone" | "shared" | "exclusive";
}

export interface Scenario {
  readonly name: string;
  /** The query of the writer's URI, and the statements that configure its connection. */
  readonly query: string;
  readonly pragmas: string;
  /** The steps of an earlier process, which is killed after them. */
  readonly crashed?: readonly string[];
  readonly before: readonly string[];
  /** The steps at whose system calls the faults occur. */
  readonly faulted: readonly string[];
  /** What a writer that survives does next. The last of all its steps is `.close`. */
  readonly after: readonly string[];
}

export const CONTENT =
  "SELECT id FROM orders; SELECT item FROM orders INDEXED BY by_item ORDER BY item; SELECT * FROM flag; " +
  "SELECT id, length(pad), substr(pad, -1) FROM bulk; PRAGMA integrity_check";

/** Each row of `bulk` fills most of a page. */
export function schema(pageSize: number) {
  return "CREATE TABLE bulk (id INTEGER PRIMARY KEY, pad); CREATE TABLE orders (id INTEGER PRIMARY KEY, item); " +
    "CREATE INDEX by_item ON orders (item); CREATE TABLE flag (busy); INSERT INTO flag VALUES ('a'); " +
    "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 12) " +
    `INSERT INTO bulk SELECT i, printf('%.${pageSize * 3 / 4}c', 'a') FROM s; DELETE FROM bulk WHERE id > 10`;
}

/** The flag alternates between two values, so a reused WAL already contains the page that is written next. */
export function transaction(id: number, ...statements: string[]) {
  const flag = `UPDATE flag SET busy = '${id % 2 === 0 ? "a" : "b"}'`;
  return ["BEGIN", `INSERT INTO orders VALUES (${id}, 'item ${id}')`, ...statements, flag, "COMMIT"].join(
    "; ",
  );
}

/** Returns the order that a step commits, if any. */
export function orderOf(step: string) {
  const id = /INSERT INTO orders VALUES \((\d+).*COMMIT$/.exec(step)?.[1];
  return id === undefined ? undefined : Number(id);
}

const fill = (letter: string) => `UPDATE bulk SET pad = replace(pad, substr(pad, 1, 1), '${letter}')`;
const GROW = "INSERT INTO bulk SELECT id + 20, pad FROM bulk WHERE id < 5";

export function scenarios({ journal, access }: Mode, random: SeededRandom): Scenario[] {
  const reused = [transaction(1), transaction(2), "PRAGMA wal_checkpoint"];
  const spilled = [
    fill("b"),
    "SAVEPOINT s",
    GROW,
    "ROLLBACK TO s",
    "UPDATE bulk SET pad = upper(pad) WHERE id < 3",
  ];
  const unfinished = transaction(3, fill("c"), GROW).replace(/; COMMIT$/, "");
  const plans: Record<string, Pick<Scenario, "crashed" | "before" | "faulted">> = {
    // A sync of the WAL is a call that can fail after the commit point.
    "commit": { before: ["PRAGMA synchronous = full", ...reused], faulted: [transaction(3)] },
    "spilled commit": { before: [transaction(1, fill("c"))], faulted: [transaction(2, ...spilled)] },
    "rollback": { before: [], faulted: [`${unfinished}; ROLLBACK`] },
    "shrinking commit": { before: [transaction(1, "DELETE FROM bulk WHERE id > 2")], faulted: ["VACUUM"] },
    "recovery": {
      crashed: [transaction(1), transaction(2), unfinished],
      before: [],
      faulted: [transaction(4)],
    },
    "close": { before: [transaction(1)], faulted: [".close"] },
    ...journal === "wal"
      ? {
        "checkpoint": {
          before: [transaction(1, GROW), transaction(2, "DELETE FROM bulk WHERE id > 6")],
          faulted: [`PRAGMA wal_checkpoint(${random.pick(["PASSIVE", "RESTART", "TRUNCATE"])})`],
        },
      }
      : {
        "rejected write": {
          before: [transaction(1), "PRAGMA journal_mode = off"],
          faulted: [transaction(2, fill("d")), `PRAGMA journal_mode = ${journal}`, transaction(3, GROW)],
        },
      },
  };
  return Object.entries(plans).map(([name, plan]) => ({
    name,
    query: `psow=${random.pick([0, 1, 1])}`,
    pragmas: [
      `locking_mode = ${access === "exclusive" ? "exclusive" : "normal"}`,
      `synchronous = ${random.pick(["off", "normal", "full", "extra"])}`,
      `mmap_size = ${random.pick([0, 0, 1_000_000])}`,
      `journal_size_limit = ${random.pick([-1, -1, 0])}`,
      "cache_size = 5",
      `journal_mode = ${journal}`,
    ].map((pragma) => `PRAGMA ${pragma}`).join("; "),
    ...plan,
    after: name === "close" ? [] : [...random.chance(0.5) ? [transaction(8)] : [], ".close"],
  }));
}
