import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { inlineEngine } from "../../../tests/support/inline_engine.ts";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import type { AddedFunctions, WorkLimit } from "../engine.ts";
import { ReaderSession } from "../reader_session.ts";
import type { SqlParameter } from "../values.ts";
import { engineFile } from "./engine_file.ts";
import { makeInterruptible } from "./interruptible.ts";
import { HEADER_BYTES, readUnsigned } from "./own_stack.ts";
import { Section } from "./wasm_binary.ts";

const STEPS_MAX = 200_000;
const LONG = "a".repeat(16_000);
const doubling = (depth: number): string =>
  depth === 0 ? "SELECT id AS x FROM t" : `SELECT x + x AS x FROM (${doubling(depth - 1)})`;
const PLAIN: AddedFunctions = new Map([
  ["walraft_plain", { compare: () => 0, asciiRanks: Uint8Array.from({ length: 128 }, (_, byte) => byte) }],
]);

/** Each is a single operation or none, so SQLite's progress handler cannot stop it. */
const CASES: Record<string, [sql: string, ...parameters: SqlParameter[]]> = {
  "a function": ["SELECT ? LIKE ?", LONG, `%${LONG.slice(8_000)}b`],
  "the compiler": [doubling(24)],
  "a virtual table": ["SELECT rowid FROM f WHERE f MATCH ?", Array(200).fill("w*").join(" OR ")],
  "a bulk copy": ["SELECT length(CAST(zeroblob(16000000) AS TEXT))"],
  "a function in JavaScript": ["SELECT instr(zeroblob(1000000), x'01')"],
  "a collation": [`SELECT ${Array(30).fill("(?1 = ?2 COLLATE walraft_plain)").join("+")}`, LONG, LONG],
  "the encoding of a value": ["SELECT zeroblob(1000000)"],
};

async function openReader(heapBytesMax = 64 * 1024 * 1024) {
  const database = await SqlDatabase.open();
  database.batch(["CREATE TABLE t (id INTEGER PRIMARY KEY)", "CREATE VIRTUAL TABLE f USING fts5 (body)"]);
  database.execute("INSERT INTO f VALUES (?)", [Array.from({ length: 500 }, (_, i) => `w${i}`).join(" ")]);
  const counts: number[] = [];
  let steps = 0;
  const workLimit: WorkLimit = {
    count(more) {
      counts.push(steps += more);
      if (steps > STEPS_MAX) throw new Error("too many steps");
    },
    abort() {
      throw new Error("too much memory");
    },
    opening: (work) => work(),
  };
  const { clock, random, pages } = database;
  const ports = { clock, random, workLimit, cancel: { isCancelled: () => false }, source: pages.source() };
  const limits = { heapBytesMax };
  const session = await ReaderSession.open({ ...ports, module: inlineEngine(), functions: PLAIN, limits });
  const job = { viewIndex: pages.tip, deadlineMs: Infinity, format: "json", rowShape: "arrays" } as const;
  const query = (sql: string, ...parameters: SqlParameter[]) => session.query({ ...job, sql, parameters });
  return { session, query, counts };
}

for (const [name, statement] of Object.entries(CASES)) {
  Deno.test(`the interruptible SQLite is aborted in ${name}`, async () => {
    const { session, query, counts } = await openReader();
    query("SELECT 'abc' LIKE '%b%', instr('ab', 'b') FROM f WHERE f MATCH 'w7'");
    throws(() => query(...statement), /too many steps/);
    ok(session.isDead);
    strictEqual(counts.filter((steps) => steps > STEPS_MAX).length, 1, "nothing runs after the abort");
  });
}

Deno.test("the interruptible SQLite is aborted instead of seeing a failed allocation", async () => {
  const { session, query } = await openReader(8 * 1024 * 1024);
  throws(() => query("SELECT length(randomblob(20000000))"), /too much memory/);
  ok(session.isDead);
});

Deno.test("the interruptible SQLite is aborted instead of seeing a failed write", async () => {
  const database = await SqlDatabase.open({ limits: { transactionBytesMax: 64 * 1024 } });
  database.execute("CREATE TABLE t (a)");
  await database.reopenWriter(undefined, true);
  throws(() => database.execute("INSERT INTO t VALUES (zeroblob(100000))"), { code: "engine_failed" });
  ok(database.writer.isDead);
});

Deno.test("the interruptible SQLite counts the same steps in every session", async () => {
  const [first, second] = [await openReader(), await openReader()];
  for (const { query } of [first, second]) query("SELECT rowid FROM f WHERE f MATCH 'w1*'");
  deepStrictEqual(first.counts, second.counts);
});

Deno.test("makeInterruptible() rejects an unknown instruction", () => {
  const wasm = readFileSync(engineFile("sqlite-wasm"));
  let size = readUnsigned(wasm, HEADER_BYTES + 1);
  for (let at = HEADER_BYTES; wasm[at] !== Section.code;) {
    size = readUnsigned(wasm, (at = size.next + size.value) + 1);
  }
  // The section ends with the `end` of its last function. These are `try`, `return_call` and the prefix of SIMD.
  for (const opcode of [0x06, 0x12, 0xfd]) {
    wasm[size.next + size.value - 1] = opcode;
    throws(() => makeInterruptible(wasm), new RegExp(`unknown instruction 0x${opcode.toString(16)};`));
  }
});
