import assert from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../../../tests/support/sql_database.ts";
import type { TimerRow } from "./timers.ts";

const MINUTE_MS = 60_000;

async function open(everyMs: number | undefined = MINUTE_MS): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE ran(moment)");
  await database.writer.prepareCalls();
  deploy(database, everyMs);
  return database;
}

/** Deploys a module with two procedures: `tidy` adds a row, and `fail` fails. */
function deploy(database: SqlDatabase, everyMs: number | undefined): void {
  const timers = everyMs === undefined ? {} : { tidy: { every_ms: everyMs } };
  const facts = JSON.stringify({ contract: 1, procedures: ["tidy", "fail"], timers });
  const code = `function walraft(name) {
    if (name === "") return ${JSON.stringify(`=${facts}`)};
    if (name === "fail") return '!{"message":"Out of order"}';
    walraftAsk("INSERT INTO ran VALUES (1)", "[]");
    return "=null";
  }`;
  call(database, "modules.deploy", { name: "shop", hash: `${everyMs}`, code });
}

function call(database: SqlDatabase, procedure: string, input: unknown): unknown {
  const { rows } = database.execute(`CALL ${procedure}(?)`, [JSON.stringify(input)]);
  return JSON.parse(rows![0]![0] as string);
}

function timer(database: SqlDatabase): TimerRow {
  return (call(database, "timers.list", null) as TimerRow[])[0]!;
}

/** Fires the timer as the leader would. */
function fire(database: SqlDatabase, moment: number, procedure = "tidy"): void {
  const input = JSON.stringify({ module: "shop", procedure: "tidy", moment });
  database.batch([["CALL timers.fire(?)", [input]], `CALL shop.${procedure}()`]);
}

Deno.test("a timer run commits once, together with its procedure's writes", async () => {
  const database = await open();
  const { moment, due_ms } = timer(database);
  assert.equal(due_ms - Math.floor(database.clock.wallMs()), MINUTE_MS);
  database.clock.advance(MINUTE_MS);
  assert.match(errorOf(() => fire(database, moment, "fail")).message, /Out of order/);
  fire(database, moment);
  assert.match(
    errorOf(() => fire(database, moment)).message,
    /Run 1 of the timer shop.tidy is no longer pending/,
  );
  assert.deepEqual(await database.rows("SELECT count(*) FROM ran"), [[1]]);
  assert.deepEqual(
    await database.rows("SELECT moment, due_ms, error FROM sqlite_walraft_timers"),
    [[moment + 1, due_ms + MINUTE_MS, null]],
  );
});

Deno.test("an hour of missed runs collapses into one, and the next run stays on schedule", async () => {
  const database = await open();
  const { due_ms } = timer(database);
  database.clock.advance(60 * MINUTE_MS + 1_234);
  fire(database, 1);
  assert.equal(timer(database).due_ms, due_ms + 60 * MINUTE_MS);
});

Deno.test("setting the clock back delays a timer by at most its interval", async () => {
  const database = await open();
  database.clock.stepWall(-60 * MINUTE_MS);
  fire(database, 1);
  assert.equal(timer(database).due_ms, Math.floor(database.clock.wallMs()) + MINUTE_MS);
});

Deno.test("deploying a module reschedules a timer only if its interval changed, and removes undeclared timers", async () => {
  const database = await open();
  const { due_ms } = timer(database);
  database.clock.advance(MINUTE_MS / 2);
  deploy(database, MINUTE_MS);
  assert.equal(timer(database).due_ms, due_ms);
  deploy(database, 1_000);
  assert.equal(timer(database).due_ms, due_ms - MINUTE_MS / 2 + 1_000);
  deploy(database, undefined);
  assert.equal(timer(database), undefined);
});

Deno.test("a run's error is kept until the next run", async () => {
  const database = await open();
  const moment = { module: "shop", procedure: "tidy", moment: 1 };
  call(database, "timers.fire", { ...moment, error: "x".repeat(2_000) });
  assert.equal(timer(database).error, "x".repeat(1_000));
  fire(database, 2);
  assert.equal(timer(database).error, null);
});

Deno.test("a module with an invalid timer interval is rejected", async () => {
  const database = await open();
  for (const everyMs of [0, 999, 1.5, 1e15]) {
    assert.match(
      errorOf(() => deploy(database, everyMs)).message,
      /its timer tidy runs every .* from 1000 to/,
    );
  }
  assert.match(
    errorOf(() => call(database, "timers.fire", { module: "shop" })).message,
    /^Cannot fire a timer/,
  );
});
