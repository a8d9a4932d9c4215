import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { TRUSTED_CALLER } from "../../base/caller.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { EncodedFields } from "../../sql/values.ts";
import { Journal } from "./journal.ts";

const OPTIONS = { format: "json", rowShape: "arrays" } as const;

const query = (sql: string, parameters: readonly string[] = []) => ({ sql, parameters, ...OPTIONS });

function rows(text: string): EncodedFields {
  return { format: "json", count: 1, bytes: new TextEncoder().encode(text) };
}

const budget = (bytesMax = 1_000_000) => ({ bytes: 0, bytesMax });
const newJournal = (results = budget(), statements = budget()) => new Journal({ results, statements });
const add = (journal: Journal, asked: ReturnType<typeof query>, outcome: EncodedFields | NodeError) =>
  journal.addQuery(asked, { ...asked, wallMs: 0 }, outcome);
const noTable = () => new NodeError("sql_error", "no such table: t");

/** Reruns the queries and returns whether the results matched and which queries ran. */
async function compare(
  seen: Journal,
  responses: Record<string, EncodedFields | NodeError>,
): Promise<{ isSame: boolean; ran: string[] }> {
  const ran: string[] = [];
  const isSame = await seen.areSame(({ sql }) => {
    ran.push(sql);
    const response = responses[sql] as EncodedFields | NodeError;
    return response instanceof NodeError ? Promise.reject(response) : Promise.resolve(response);
  });
  return { isSame, ran };
}

Deno.test("Journal compares all results, including SQL errors, and stops at the first difference", async () => {
  const seen = newJournal();
  add(seen, query("a"), rows("1"));
  add(seen, query("b"), noTable());
  add(seen, query("c"), rows("3"));
  const same = { a: rows("1"), b: noTable(), c: rows("3") };
  deepStrictEqual(await compare(seen, same), { isSame: true, ran: ["a", "b", "c"] });
  for (
    const b of [rows("1"), new NodeError("sql_error", "no such column: x"), new NodeError("timeout", "late")]
  ) {
    deepStrictEqual(await compare(seen, { ...same, b }), { isSame: false, ran: ["a", "b"] });
  }
});

Deno.test("Journal keeps results within a shared budget, and compares the rest by digest", async () => {
  const shared = budget(1_500);
  const [same, changed] = [rows("x".repeat(1_000)), rows("y".repeat(1_000))];
  const both = [newJournal(shared), newJournal(shared)];
  for (const seen of both) {
    add(seen, query("a"), same);
    ok(shared.bytes >= 1_000 && shared.bytes <= shared.bytesMax, String(shared.bytes));
    strictEqual((await compare(seen, { a: same })).isSame, true);
    strictEqual((await compare(seen, { a: changed })).isSame, false);
  }
  for (const seen of both) {
    seen.close();
    // A query can finish after its transaction was rolled back.
    add(seen, query("a"), same);
  }
  strictEqual(shared.bytes, 0);
});

Deno.test("Journal ignores errors that reveal nothing about the database", async () => {
  const seen = newJournal();
  add(seen, query("a"), new NodeError("timeout", "late"));
  deepStrictEqual(await compare(seen, {}), { isSame: true, ran: [] });
});

Deno.test("Journal discards oversized reads and treats them as changed", async () => {
  const many = newJournal();
  for (let i = 0; i < LIMITS.transactionReadsBytesMax / 128; i++) add(many, query("a"), rows("1"));
  const texts = newJournal();
  add(texts, query("a", ["x".repeat(LIMITS.transactionReadsBytesMax)]), rows("1"));
  const responses = newJournal();
  add(responses, query("a"), rows("x".repeat(LIMITS.transactionAnswersBytesMax + 1)));
  for (const seen of [many, texts, responses]) {
    strictEqual(seen.makeSpace(query("b"), 0), "size");
    deepStrictEqual(await compare(seen, { a: rows("1") }), { isSame: false, ran: [] });
  }
});

Deno.test("Journal charges concurrent transactions to a shared budget, and says why one needs the lock", () => {
  const shared = budget(1_500);
  const [first, second] = [newJournal(budget(), shared), newJournal(budget(), shared)];
  const large = query("a", ["x".repeat(1_000)]);
  strictEqual(first.makeSpace(large, 0), undefined);
  strictEqual(second.makeSpace(large, 0), "memory");
  strictEqual(first.makeSpace(large, LIMITS.journalBytesMax), "size");
  first.close();
  strictEqual(second.makeSpace(large, 0), undefined);
  add(second, query("b"), noTable());
  strictEqual(second.makeSpace(query("c"), 0), "error");
  second.close();
  strictEqual(shared.bytes, 0);
});

const RECORDED = { ...OPTIONS, wallMs: 5 };
/** The size of `query("a")` in a journal. */
const ENTRY_BYTES = 129;

Deno.test("Journal records a copy of each input, and compares counters only if it knows their start", () => {
  const journal = newJournal();
  const [blob, counters] = [Uint8Array.of(1), { changes: 1, lastInsertRowid: 2 }];
  const rowids = { first: 3, isExact: true, series: 4 };
  const statement = {
    sql: "a",
    options: { hasMysqlRules: true },
    parameters: [blob],
    caller: TRUSTED_CALLER,
    rowids,
  };
  const result = { ...rows("xy"), outcome: { rowCount: 0, changes: 6, lastInsertRowid: 7 } };
  journal.addQuery(statement, RECORDED, result);
  journal.makeSpace(statement, 2);
  strictEqual(journal.add(statement, { ...RECORDED, counters }, result), journal.entries[1]);
  blob[0] = 9;
  const entry = (before: unknown, after: unknown) => ({
    ...statement,
    parameters: [Uint8Array.of(1)],
    recorded: { ...RECORDED, counters: before, expected: { size: 2, bytes: result.bytes, counters: after } },
  });
  deepStrictEqual(journal.entries, [entry(undefined, undefined), entry(counters, result.outcome)]);
});

Deno.test("Journal keeps queries and their results up to the exact limits", async () => {
  for (const excess of [0, 1]) {
    const [statements, results] = [newJournal(), newJournal()];
    const long = "a".repeat(LIMITS.transactionReadsBytesMax - 2 * ENTRY_BYTES + 1 + excess);
    for (const sql of ["a", long]) add(statements, query(sql), rows("1"));
    strictEqual((await compare(statements, { a: rows("1"), [long]: rows("1") })).isSame, excess === 0);
    const large = { ...rows(""), bytes: new Uint8Array(LIMITS.transactionAnswersBytesMax - 2 + excess) };
    const responses = { a: rows("1"), b: rows("2"), c: large };
    for (const [sql, response] of Object.entries(responses)) add(results, query(sql), response);
    strictEqual((await compare(results, responses)).isSame, excess === 0);
  }
});

Deno.test("Journal.makeSpace() counts earlier statements and results, and charges each statement once", () => {
  const shared = budget(3 * ENTRY_BYTES);
  const journal = newJournal(budget(), shared);
  for (let i = 0; i < 2; i++) add(journal, query("a"), rows("12345"));
  strictEqual(shared.bytes, 0);
  const free = LIMITS.journalBytesMax - 3 * ENTRY_BYTES - 10;
  deepStrictEqual([journal.makeSpace(query("a"), free + 1), shared.bytes], ["size", 0]);
  deepStrictEqual([journal.makeSpace(query("ab"), 0), shared.bytes], ["memory", 0]);
  for (let i = 0; i < 2; i++) {
    deepStrictEqual([journal.makeSpace(query("a"), free), shared.bytes], [undefined, 3 * ENTRY_BYTES]);
  }
  for (let i = 0; i < 2; i++) {
    journal.close();
    strictEqual(shared.bytes, 0);
  }
});

Deno.test("Journal needs the write lock after a failed query, even if later queries succeed", () => {
  const journal = newJournal();
  add(journal, query("a"), noTable());
  add(journal, query("b"), rows("1"));
  strictEqual(journal.makeSpace(query("c"), 0), "error");
});

Deno.test("Journal keeps at most 64 KiB of results, and counts the whole buffer of each", () => {
  for (const [excess, type, bytes] of [[0, "object", 64 * 1024], [1, "string", 257]] as const) {
    const shared = budget();
    const journal = newJournal(shared);
    add(journal, query("a"), rows("1"));
    add(journal, query("b"), { ...rows(""), bytes: new Uint8Array(64 * 1024 - 513 + excess).subarray(0, 1) });
    deepStrictEqual([typeof journal.entries[1]?.recorded.expected?.bytes, shared.bytes], [type, bytes]);
  }
});

Deno.test("Journal does not mistake a bug during a rerun for a changed result", async () => {
  const journal = newJournal();
  add(journal, query("a"), rows("1"));
  await rejects(journal.areSame(() => Promise.reject(new RangeError("a bug"))), RangeError);
});
