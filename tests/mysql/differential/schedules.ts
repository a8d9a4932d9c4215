/** Generates interleavings of two connections, and runs them without depending on timing. */
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { Result } from "../packet_client.ts";
import type { Connection, Product } from "./servers.ts";
import { describe, errorOf, isSame } from "./verdict.ts";

type Side = "A" | "B";

interface Step {
  readonly side: Side;
  /** `$read` stands for the value that the connection last read. */
  readonly sql: string;
  /** The servers on which the step may wait until the other connection finishes. */
  readonly waitsOn?: readonly Product[];
}

export interface Schedule {
  readonly name: string;
  readonly steps: readonly Step[];
  /**
   * The error that walraft may use to abort one connection, because walraft is serializable and allows only
   * one writer.
   */
  readonly documentedError?: number;
}

export interface Transcript {
  /** The result of each step. After an error, a connection rolls back and skips its remaining steps. */
  readonly results: readonly (Result | undefined)[];
  readonly stored: Result;
}

/** The row in the table "Differences from MySQL" in docs/mysql.md that explains a `documentedError`. */
export const CONCURRENCY_ROW = "Concurrent transactions";
export const SETUP: readonly string[] = [
  "CREATE TABLE IF NOT EXISTS jobs (id INT PRIMARY KEY, n INT NOT NULL)",
  "DELETE FROM jobs",
  "INSERT INTO jobs VALUES (1, 0), (2, 0), (3, 0)",
];

const ALL: readonly Product[] = ["walraft", "MySQL", "MariaDB"];
const READ_COMMITTED = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED";
/** MySQL has no such variable, and always behaves as if it were off. */
const NO_SNAPSHOT_ISOLATION = "SET SESSION innodb_snapshot_isolation = OFF";

const on = (side: Side, ...texts: string[]): Step[] => texts.map((sql) => ({ side, sql }));
const read = (id: number, lock = ""): string => `SELECT n FROM jobs WHERE id = ${id} ${lock}`.trim();
const add = (id: number, amount: number, to = "$read"): string =>
  `UPDATE jobs SET n = ${to} + ${amount} WHERE id = ${id}`;

export function generateSchedule(random: SeededRandom): Schedule {
  const level = random.pick([[], [], [READ_COMMITTED], [NO_SNAPSHOT_ISOLATION]]);
  const begin = [...level, random.pick(["BEGIN", "START TRANSACTION", "SET autocommit = 0"])];
  const end = random.pick(["COMMIT", "COMMIT", "ROLLBACK"]);
  const id = random.integer(1, 2);
  const increment: Step = { side: "B", sql: add(id, 10, "n"), waitsOn: id === 1 ? ALL : ["walraft"] };
  const contend = (first: string, second: Step, write: (amount: number) => string, end: string): Step[] => [
    ...on("A", ...begin, first),
    ...on("B", ...begin),
    second,
    ...on("A", write(1), end),
    ...on("B", write(10), "COMMIT"),
  ];
  const write = (amount: number): string => add(amount === 1 ? 1 : id, amount);
  const claim = "SELECT id FROM jobs WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE";
  const skip = random.pick(["", " SKIP LOCKED"]);
  const share = random.pick(["FOR SHARE", "LOCK IN SHARE MODE"]);
  const count = random.pick([read(1), "SELECT COUNT(*) + SUM(n) FROM jobs"]);
  return random.pick<Schedule>([{
    name: "FOR UPDATE",
    steps: contend(read(1, "FOR UPDATE"), { ...increment, sql: read(id, "FOR UPDATE") }, write, end),
  }, {
    name: "NOWAIT",
    steps: contend(read(1, "FOR UPDATE"), { side: "B", sql: read(id, "FOR UPDATE NOWAIT") }, write, end),
    ...(id === 1 ? {} : { documentedError: 3572 }),
  }, {
    name: "job queue",
    steps: contend(
      claim + skip,
      { side: "B", sql: claim + skip, waitsOn: skip === "" ? ALL : ["walraft"] },
      (amount) => `UPDATE jobs SET n = n + ${amount} WHERE id = $read`,
      "COMMIT",
    ),
  }, {
    name: "shared lock",
    steps: [...on("A", ...begin, read(1, share)), increment, ...on("A", read(1, share), end)],
  }, {
    name: "LOCK TABLES WRITE",
    steps: [
      ...on("A", "LOCK TABLES jobs WRITE", read(1)),
      { ...increment, waitsOn: ALL },
      ...on("A", write(1), "UNLOCK TABLES"),
    ],
  }, {
    name: "LOCK TABLES READ",
    steps: [
      ...on("A", "LOCK TABLES jobs READ", read(id)),
      { ...increment, waitsOn: ["MySQL", "MariaDB"] },
      ...on("A", read(id), "UNLOCK TABLES"),
    ],
  }, {
    name: "uncommitted write",
    steps: [...on("A", ...begin, add(1, 1, "n")), ...on("B", count), increment, ...on("A", read(1), end)],
  }, {
    name: "isolation",
    steps: [
      ...on("A", ...begin, count),
      ...on("B", random.pick([increment.sql, "INSERT INTO jobs VALUES (4, 10)"])),
      ...on(
        "A",
        count,
        random.pick([add(1, 1, "n"), "INSERT INTO jobs VALUES (5, 1)", read(1, "FOR UPDATE")]),
        end,
      ),
    ],
    ...(level.length === 0 ? { documentedError: 1213 } : {}),
  }]);
}

export async function runSchedule(server: Connection, steps: readonly Step[]): Promise<Transcript> {
  await server.run(...SETUP);
  using A = await server.another();
  using B = await server.another();
  const results: (Result | undefined)[] = steps.map(() => undefined);
  const lastRead = { A: "NULL", B: "NULL" };
  const pending = { A: Promise.resolve(), B: Promise.resolve() };
  const aborted = new Set<Side>();
  for (const [at, { side, sql, waitsOn }] of steps.entries()) {
    await pending[side];
    if (aborted.has(side)) continue;
    const connection = { A, B }[side];
    const text = sql === NO_SNAPSHOT_ISOLATION && server.product !== "walraft" ? "DO 0" : sql;
    pending[side] = connection.query(text.replace("$read", lastRead[side])).then(async (result) => {
      results[at] = result;
      if ("rows" in result) lastRead[side] = result.rows[0]?.[0] ?? "NULL";
      if (!("error" in result)) return;
      aborted.add(side);
      await connection.run("ROLLBACK", "UNLOCK TABLES");
    });
    if (!waitsOn?.includes(server.product)) await pending[side];
    // If the step should block but does not, these round trips give it time to finish. A correct result never
    // depends on them.
    else for (let trip = 0; trip < 5; trip++) await server.query("SELECT COUNT(*) FROM t");
  }
  await Promise.all([pending.A, pending.B]);
  return { results, stored: await server.query("SELECT id, n FROM jobs ORDER BY id") };
}

/** Returns one line per step and one for the stored rows. Equal transcripts have equal lines. */
export function linesOf({ results, stored }: Transcript): string[] {
  return [...results, stored].map((result) =>
    result === undefined ? "skipped" : "error" in result ? `error ${result.error}` : describe({ result })
  );
}

/** Whether walraft aborted one connection with the documented error, and the other connection lost nothing. */
export async function isDocumented(
  mysql: Connection,
  { steps, documentedError }: Schedule,
  expected: Transcript,
  actual: Transcript,
): Promise<boolean> {
  const [wanted, got] = [linesOf(expected), linesOf(actual)];
  const first = got.findIndex((line, at) => line !== wanted[at]);
  const result = actual.results[first];
  if (result === undefined || errorOf(result) !== documentedError) return false;
  const isOther = (_: unknown, at: number): boolean => steps[at]?.side !== steps[first]!.side;
  return isSame(linesOf(await runSchedule(mysql, steps.filter(isOther))), got.filter(isOther));
}
