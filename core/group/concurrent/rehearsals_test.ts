import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { View } from "../../pages/database.ts";
import { needsLock } from "../../sql/journal/lock_reason.ts";
import type { Rehearsal } from "../../sql/journal/rehearser.ts";
import type { ClientState, EncodedFields } from "../../sql/values.ts";
import { Journal } from "./journal.ts";
import { noResult, type RehearsalOptions, Rehearsals } from "./rehearsals.ts";
import { RowTurns, TurnTable } from "./row_turns.ts";
import { RowidReservations } from "./rowid_reservations.ts";

const [VIEW, NEWER] = [5, 6].map((index) => ({ database: "database", index })) as unknown as [View, View];
const FORMAT = { format: "msgpack", rowShape: "objects" } as const;
const FRESH = { changes: 0, lastInsertRowid: 0, totalChanges: undefined };
const INSERT = "INSERT INTO t VALUES (1)";

function result(changes = 1, lastInsertRowid = 1, size = 1): EncodedFields {
  const outcome = { rowCount: 0, changes, lastInsertRowid, totalChanges: 40 + changes };
  return { format: "msgpack", count: 1, bytes: new Uint8Array(size), outcome };
}

function open({ client, view }: { client?: ClientState; view?: View } = {}) {
  const clock = new ManualClock(1_000);
  const budget = () => ({ bytes: 0, bytesMax: 1_000_000 });
  const journal = new Journal({ results: budget(), statements: budget() });
  const rowids = new RowidReservations(() => 3);
  /** The pool's jobs, in which each earlier entry is reduced to its SQL. */
  const jobs:
    (Record<string, unknown> & { rehearsal: Omit<Rehearsal, "earlier"> & { earlier: string[] } })[] = [];
  const responses: (EncodedFields | Error | (() => EncodedFields))[] = [];
  const pool = {
    inline: undefined as ((...given: unknown[]) => EncodedFields) | undefined,
    readInTurn: (...given: unknown[]) => pool.inline?.(...given),
    read(view: View, job: { rehearsal: Rehearsal }) {
      const earlier = job.rehearsal.earlier.map(({ sql }) => sql);
      const { repeatedCostMax: _, isLockingRead: __, ...rest } = job.rehearsal;
      jobs.push({ ...job, view, rehearsal: { ...rest, earlier } });
      const response = responses.shift() ?? result();
      if (response instanceof Error) return Promise.reject(response);
      return Promise.resolve(typeof response === "function" ? response() : response);
    },
  };
  const turns = new RowTurns(new TurnTable(clock), "main");
  let current = VIEW;
  const rehearsals = new Rehearsals(
    { pool: pool as never, clock, journal, rowids, turns, view: () => current, client, tokenId: "id" },
    view,
  );
  const run = async (
    sql: string,
    { view = VIEW, ...options }: Partial<RehearsalOptions & { view: View }> = {},
  ) => {
    current = view;
    const statement = { sql, parameters: [7] };
    const needsWriter = !sql.startsWith("SELECT");
    return journal.makeSpace(statement, 0) ??
      await rehearsals.run(statement, {
        ...FORMAT,
        timeoutMs: 9,
        deadlineMs: 99,
        needsWriter,
        ...options,
      });
  };
  const latest = () => jobs.at(-1)!.rehearsal;
  return { clock, journal, rowids, pool, jobs, responses, rehearsals, run, latest };
}

Deno.test("Rehearsals sends every input of a statement to the pool, and records it with the result", async () => {
  const counters = { changes: 2, lastInsertRowid: 3, totalChanges: 4 };
  const { clock, journal, jobs, responses, run } = open({ client: { foreignKeys: false, ...counters } });
  const [fields, { signal }] = [result(1, 8), new AbortController()];
  responses.push(() => (clock.advance(5), fields));
  strictEqual(await run(INSERT, { signal }), fields);
  const [statement, rowids] = [
    { sql: INSERT, options: undefined, parameters: [7] },
    { first: 1, isExact: false, series: 3 },
  ];
  const rehearsal = { earlier: [], isNewView: false, isWrite: true, counters, rowids, foreignKeys: false };
  const job = { ...statement, ...FORMAT, wallMs: 1_000, rehearsal, isRerun: false };
  deepStrictEqual(jobs, [{
    ...job,
    view: VIEW,
    deadlineMs: 99,
    tokenId: "id",
    signal,
    share: "transaction",
  }]);
  const expected = { size: 1, bytes: fields.bytes, counters: fields.outcome };
  deepStrictEqual(journal.entries, [{
    ...statement,
    caller: undefined,
    rowids: { first: 8, isExact: true, series: 3 },
    recorded: { ...FORMAT, wallMs: 1_000, counters, expected },
  }]);
});

Deno.test("Rehearsals takes only writes as the base of later statements", async () => {
  const { responses, rehearsals, run, latest } = open();
  const query = { isNewView: false, isWrite: false, rowids: undefined, foreignKeys: true };
  await run("SELECT changes()", { needsWriter: true });
  await run("WITH c AS (SELECT 1) SELECT * FROM c", { needsWriter: false });
  await run(INSERT, { needsWriter: undefined });
  deepStrictEqual([latest(), rehearsals.hasWritten], [{ ...query, earlier: [], counters: FRESH }, false]);
  responses.push(result(2, 8), result(0, 0));
  for (const sql of ["DELETE FROM t", "SELECT 1", "SELECT 2"]) await run(sql);
  const counters = { changes: 2, lastInsertRowid: 8, totalChanges: 42 };
  deepStrictEqual(
    [latest(), rehearsals.hasWritten],
    [{ ...query, earlier: ["DELETE FROM t"], counters }, true],
  );
});

Deno.test("Rehearsals tries to run a statement inline first, with its view and signal", async () => {
  const { pool, jobs, run } = open();
  const [fields, places, { signal }] = [result(), [] as unknown[], new AbortController()];
  pool.inline = (view, _query, signal) => (places.push([view, signal]), fields);
  strictEqual(await run("SELECT 1", { signal }), fields);
  deepStrictEqual([places, jobs.length], [[[{ database: "database", index: 5 }, signal]], 0]);
});

Deno.test("Rehearsals keeps undone writes in the journal, but not as the base of later statements", async () => {
  const { journal, jobs, responses, rehearsals, run, latest } = open();
  const base = async () => (await run("SELECT 1"), latest().earlier.map((sql) => sql.at(-1)).join(""));
  responses.push(result(2, 8));
  await run("DELETE FROM a");
  const outcome = { rowCount: 0, changes: 0, lastInsertRowid: 8, totalChanges: 42 };
  deepStrictEqual(await run("SAVEPOINT one"), {
    format: "msgpack",
    count: 0,
    bytes: new Uint8Array(0),
    outcome,
  });
  const counters = { changes: 2, lastInsertRowid: 8, totalChanges: 42 };
  deepStrictEqual(journal.entries[1]?.recorded, {
    ...FORMAT,
    wallMs: undefined,
    counters,
    expected: undefined,
  });
  const rest = ["DELETE FROM b", "SAVEPOINT two", "DELETE FROM c", "RELEASE two"];
  for (const sql of rest) await run(sql);
  deepStrictEqual([jobs.length, await base()], [3, "abc"]);
  strictEqual(await run("ROLLBACK TO two"), "error");
  await run("ROLLBACK TO one");
  deepStrictEqual([await base(), rehearsals.hasWritten], ["a", true]);
  deepStrictEqual(journal.entries.slice(2).map(({ sql }) => sql), [
    ...rest,
    "SELECT 1",
    "ROLLBACK TO one",
    "SELECT 1",
  ]);
  for (const sql of ["SAVEPOINT three", "DELETE FROM d", "ROLLBACK TO three"]) await run(sql);
  strictEqual(await base(), "a");
});

Deno.test("Rehearsals must still be replayed after a savepoint has undone every write", async () => {
  const { rehearsals, run } = open();
  await run("SAVEPOINT s");
  strictEqual(rehearsals.hasWritten, false);
  for (const sql of [INSERT, "ROLLBACK TO s"]) await run(sql);
  strictEqual(rehearsals.hasWritten, true);
});

Deno.test("Rehearsals leaves transaction control and reserved savepoint names to the writer", async () => {
  const { journal, run } = open();
  for (const sql of ["COMMIT", "BEGIN", "SAVEPOINT walraft_x", "RELEASE sqlite_walraft"]) {
    strictEqual(await run(sql), "statement", sql);
  }
  await run("SAVEPOINT my_walraft");
  deepStrictEqual(journal.entries.map(({ sql }) => sql), ["SAVEPOINT my_walraft"]);
});

Deno.test("Rehearsals checks the whole journal on a new view until one statement has succeeded there", async () => {
  const { responses, run, latest } = open({ view: VIEW });
  const earlier = async (
    view: View,
  ) => (await run("SELECT 1", { view }), [latest().isNewView, latest().earlier]);
  deepStrictEqual(await earlier(NEWER), [true, []]);
  await run(INSERT, { view: NEWER });
  responses.push(needsLock("size"));
  deepStrictEqual(await earlier(VIEW), [true, ["SELECT 1", INSERT]]);
  deepStrictEqual(await earlier(VIEW), [true, ["SELECT 1", INSERT]]);
  deepStrictEqual(await earlier(VIEW), [false, [INSERT]]);
});

Deno.test("Rehearsals asks for the write lock after an error, unless the lock would not avoid it", async () => {
  const { journal, responses, rehearsals, run } = open({ view: VIEW });
  const failing = (error: Error, view = VIEW) => (responses.push(error), run(INSERT, { view }));
  const conflict = new NodeError("transaction_conflict", "changed");
  strictEqual(await failing(needsLock("random")), "random");
  strictEqual(await failing(new NodeError("request_timeout", "late"), NEWER), "error");
  strictEqual(await failing(conflict), "error");
  await rejects(failing(conflict, NEWER), conflict);
  for (const code of ["cancelled", "timeout", "statement_timeout"] as const) {
    await rejects(failing(new NodeError(code, "stopped")), { code });
  }
  await rejects(failing(new RangeError("a bug")), RangeError);
  deepStrictEqual([journal.entries, rehearsals.hasWritten], [[], false]);
});

Deno.test("Rehearsals asks for the write lock after too many writes, or for a result that is too large", async () => {
  const { journal, responses, run } = open();
  responses.push(result(1, 1, LIMITS.journalBytesMax));
  deepStrictEqual([await run("SELECT 1"), journal.entries], ["size", []]);
  await run("SAVEPOINT s");
  for (let i = 0; i < LIMITS.rehearsedWritesMax; i++) deepStrictEqual(await run("DELETE FROM t"), result());
  await run("ROLLBACK TO s");
  deepStrictEqual([await run("DELETE FROM t"), await run("SELECT 1")], ["size", result()]);
});

Deno.test("Rehearsals repeats an insert a few times if it took another transaction's rowid", async () => {
  for (const [races, firsts, isExact] of [[1, [1, 3], true], [4, [1, 3, 5, 7], false]] as const) {
    const { journal, rowids, jobs, responses, run } = open();
    const losing = () => result(1, rowids.reserve({ sql: INSERT, parameters: [] }).rowids!.first);
    responses.push(...Array(races).fill(losing), result(1, 3));
    await run(INSERT);
    deepStrictEqual(jobs.map(({ rehearsal }) => rehearsal.rowids?.first), firsts);
    deepStrictEqual(journal.entries.map(({ rowids }) => rowids), [{
      first: firsts.at(-1),
      isExact,
      series: 3,
    }]);
  }
});

Deno.test("Rehearsals fixes an upsert's rowid only if the statement inserted a row", async () => {
  for (const [lastInsertRowid, first, isExact] of [[8, 1, false], [9, 9, true]] as const) {
    const { journal, responses, run } = open({ client: { foreignKeys: true, lastInsertRowid: 8 } });
    responses.push(result(1, lastInsertRowid));
    await run(`${INSERT} ON CONFLICT DO UPDATE SET a = 1`);
    deepStrictEqual(journal.entries[0]?.rowids, { first, isExact, series: 3 });
  }
});

Deno.test("noResult() reports no total unless the client keeps one", () => {
  deepStrictEqual(noResult("json").outcome, { rowCount: 0, changes: 0, lastInsertRowid: 0 });
});
