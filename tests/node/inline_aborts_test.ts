/** Tests that ending a statement on the main thread, at any point and for any reason, changes no result. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { inlineEngines } from "../../core/executor/inline/inline_runner.ts";
import type { MakeCore } from "../../core/executor/inline/local_executor.ts";
import { ABORT, STEPS_PER_MS } from "../../core/executor/inline/run_guard.ts";
import { ExecutorCore } from "../../core/executor/process/executor_core.ts";
import { Layout } from "../../core/sql/wasm/memory_image.ts";
import { SQL_ADDITIONS } from "../../net/node/sql_additions.ts";
import { DAMAGED, HOSTILE_SCHEMA, OVERFLOWS } from "../support/hostile_statements.ts";
import { HANDOVER, InlineCluster, type Step } from "../support/inline_cluster.ts";
import { inExecutor, inlineEngine } from "../support/inline_engine.ts";
import { sized } from "../support/rotation.ts";

/** Set `ABORT_STRIDE=1` to abort at every step. That takes about 90 minutes, which is more than a soak job may take. */
const STRIDE = Number(Deno.env.get("ABORT_STRIDE") ?? sized(797, 23));
const SCHEMA = [
  "CREATE TABLE ticket (id INTEGER PRIMARY KEY, meta DEFAULT '{}' CHECK (json_valid(meta)), replies DEFAULT 0)",
  "CREATE TABLE reply (id INTEGER PRIMARY KEY, ticket REFERENCES ticket ON DELETE CASCADE, body UNIQUE)",
  "CREATE VIRTUAL TABLE f USING fts5 (body, content='reply', content_rowid='id')",
  // Almost every flush of the index then merges segments.
  "INSERT INTO f (f, rank) VALUES ('crisismerge', 2)",
  `CREATE TRIGGER added AFTER INSERT ON reply BEGIN
    INSERT INTO f (rowid, body) VALUES (new.id, new.body);
    UPDATE ticket SET replies = replies + 1, meta = json_set(meta, '$.last', new.id) WHERE id = new.ticket;
  END`,
  `CREATE TRIGGER removed AFTER DELETE ON reply BEGIN
    INSERT INTO f (f, rowid, body) VALUES ('delete', old.id, old.body);
  END`,
];
const CHECK_INDEX = "INSERT INTO f (f, rank) VALUES ('integrity-check', 1)";
const STATE = inExecutor(`SELECT (SELECT json_group_array(json_array(id, meta, replies)) FROM ticket),
  (SELECT json_group_array(json_array(id, ticket, body)) FROM reply), (SELECT group_concat(hex(block)) FROM f_data),
  (SELECT integrity_check FROM pragma_integrity_check)`);
const REPLY = "INSERT INTO reply (ticket, body) VALUES (?, ?) RETURNING id";

function stepsOf(n: number): Step[] {
  return [
    ["INSERT INTO ticket (id) VALUES (?)", n],
    [REPLY, n, `first ${n % 7} of ${n}`],
    ["SAVEPOINT s"],
    ["DELETE FROM ticket"],
    ["ROLLBACK TO s"],
    ["SELECT rowid FROM f WHERE f MATCH 'first' ORDER BY rank, rowid"],
    [REPLY, n, `first ${n % 7} of ${n}`],
    ["DELETE FROM ticket WHERE id < ?", n],
    ["COMMIT"],
  ];
}

/** Aborts the main thread's run with the number `run`, after `steps` steps. */
class Aborter {
  run = 0;
  steps = 0;
  runCount = 0;
  core!: ExecutorCore;

  readonly load = (): Promise<MakeCore> => {
    const engineFor = inlineEngines(inlineEngine(1));
    return Promise.resolve((options) =>
      this.core = new ExecutorCore({ ...options, engineFor, ...SQL_ADDITIONS })
    );
  };

  readonly abortWorkMs = (): number =>
    ++this.runCount === this.run ? this.steps / STEPS_PER_MS : ABORT.workMs;
}

/**
 * Aborts each of the work's runs at each step in turn, and compares the database with one that only executors write.
 * @returns the number of aborts
 */
async function abortEverywhere(
  work: (cluster: InlineCluster, database: string, n: number) => Promise<unknown>,
): Promise<number> {
  const aborter = new Aborter();
  const inline = { isEager: true, load: aborter.load, abortWorkMs: aborter.abortWorkMs };
  await using cluster = await InlineCluster.open(SCHEMA, { inline }, ["executor", "aborted"]);
  let [n, abortCount] = [0, 0];
  // Each trial starts with a new session, so the first run opens it.
  for (let run = 1; run === 1 || run <= aborter.runCount + 1; run++) {
    for (let steps = run * 37 % STRIDE, isAborted = true; isAborted; steps += STRIDE) {
      const expected = await work(cluster, "executor", ++n);
      const before = cluster.inlineCount;
      Object.assign(aborter, { run, steps, runCount: 0 });
      deepStrictEqual(await work(cluster, "aborted", n), expected, `run ${run}, step ${steps}`);
      isAborted = cluster.inlineCount === before;
      if (isAborted) abortCount++;
      ok(steps < 100_000, `run ${run} never finishes inline`);
      const [actual, wanted] = [await stateOf(cluster, "aborted"), await stateOf(cluster, "executor")];
      deepStrictEqual([actual, actual.at(-1)], [wanted, "ok"], `run ${run}, step ${steps}`);
      await cluster.execute(inExecutor(CHECK_INDEX), "aborted");
      // This pays for the wasted time.
      await cluster.advance(50, 50);
    }
  }
  return abortCount;
}

async function stateOf(cluster: InlineCluster, database: string): Promise<unknown[]> {
  return (await cluster.rows(1, STATE, { database }))[0]!;
}

Deno.test("a transaction that is aborted at any step has an executor's results and rows", async () => {
  const count = await abortEverywhere((cluster, database, n) =>
    cluster.transact(database === "executor" ? [HANDOVER, ...stepsOf(n)] : stepsOf(n), database)
  );
  ok(count > 40_000 / STRIDE, `${count} aborts`);
});

Deno.test("a batch that is aborted at any step has an executor's results and rows", async () => {
  const count = await abortEverywhere(async (cluster, database, n) => {
    const statements = [0, 1, 7].map((at) => stepsOf(n)[at]!).map(([sql, ...parameters]) => ({
      sql: database === "executor" ? inExecutor(sql) : sql,
      parameters,
    }));
    const { fields } = await cluster.finish(cluster.write(1, "", { database, kind: "batch", statements }));
    return new TextDecoder().decode(fields.bytes);
  });
  ok(count > 20_000 / STRIDE, `${count} aborts`);
});

Deno.test("a full-text index merges long tokens and large pages on the main thread", async () => {
  const cases = [
    ["x".repeat(20_000), 4_050],
    [Array.from({ length: 400 }, (_, i) => `${i}`.padEnd(20, "y")).join(" "), 32_000],
  ] as const;
  for (const [text, pageSize] of cases) {
    await using cluster = await InlineCluster.open(SCHEMA);
    await cluster.execute(inExecutor(`INSERT INTO f (f, rank) VALUES ('pgsz', ${pageSize})`));
    const before = cluster.inlineCount;
    for (let n = 0; n < 4; n++) {
      await cluster.transact([[REPLY, null, text.replaceAll(/\w+/g, `${n}$&`)], ["COMMIT"]]);
    }
    strictEqual(cluster.inlineCount - before, 4);
    const [[segments, largest, nulls] = []] = await cluster.rows(
      1,
      "SELECT count(DISTINCT id >> 37), max(length(block)), sum(block ISNULL) FROM f_data WHERE id > 10",
    );
    ok(Number(segments) < 4 && Number(largest) > 16 * 1024 && nulls === 0, `${[segments, largest, nulls]}`);
    await cluster.execute(inExecutor(CHECK_INDEX));
    strictEqual((await stateOf(cluster, "main")).at(-1), "ok");
  }
});

Deno.test("a failure on the main thread gives an executor's outcome, and leaves another transaction there", async () => {
  // One instance serves all sessions.
  const tuning = { sessionBytesMax: 7 * 1024 * 1024 };
  await using cluster = await InlineCluster.open([...SCHEMA, ...HOSTILE_SCHEMA], tuning, ["main", "other"]);
  const open = await cluster.begin("other");
  const outcomeOf = (work: Promise<unknown>) => work.catch(({ code, message }) => ({ code, message }));
  for (const [n, sql] of [...OVERFLOWS, ...DAMAGED].entries()) {
    await cluster.run(open, [REPLY, null, n]);
    deepStrictEqual(
      await outcomeOf(cluster.rows(1, sql)),
      await outcomeOf(cluster.rows(1, inExecutor(sql))),
      sql,
    );
    const write = (text: string) =>
      cluster.transact([[`INSERT INTO reply (body) SELECT count(*) FROM (${text})`]]);
    const [[inline], [plain]] = [await write(sql), await write(inExecutor(sql))];
    deepStrictEqual({ ...inline!, sql }, { ...plain!, sql });
    await cluster.advance(3_000, 250);
    await cluster.run(open, ["SELECT 1"]);
  }
  const { inlineCount } = cluster;
  await cluster.run(open, ["COMMIT"]);
  strictEqual(cluster.inlineCount, inlineCount + 1);
  const rows = await cluster.rows(1, "SELECT count(*) FROM reply", { database: "other" });
  deepStrictEqual(rows, [[OVERFLOWS.length + DAMAGED.length]]);
});

Deno.test("a trap on the main thread ends only its session, and the rerun is subject to quarantine", async () => {
  const aborter = new Aborter();
  await using cluster = await InlineCluster.open(SCHEMA, { inline: { load: aborter.load } });
  const sql = "SELECT count(*) FROM ticket";
  const { id, published } = cluster.node(1).member.group.reads.find("main");
  const breakSession = async (): Promise<void> => {
    await cluster.untilInline(1, "reads", () => cluster.rows(1, "SELECT 1"));
    const memory = aborter.core.reader(id)!.inspect(published).connection.memory!;
    const image = memory.save();
    // The function pointers in SQLite's variables now lead outside its table.
    memory.load(image.fill(0x7f, 0, Layout.heapEnd - Layout.variables));
  };
  await breakSession();
  const broken = aborter.core.reader(id)!;
  deepStrictEqual([await cluster.rows(1, sql), broken.isDead], [[[0]], true]);
  await cluster.advance(1_000);
  await breakSession();
  cluster.isDeadly = (statement) => statement.sql === sql;
  await rejects(cluster.rows(1, sql), { code: "engine_failed" });
  await cluster.advance(1_000);
  await rejects(cluster.rows(1, sql), "the quarantined statement does not run inline");
  await cluster.untilInline(1, "reads", () => cluster.rows(1, "SELECT count(*) FROM reply"));
});
