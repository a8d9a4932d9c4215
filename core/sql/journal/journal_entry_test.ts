import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import { SqliteError } from "../engine.ts";
import { isExpected, isJournalEntry, replay } from "./journal_entry.ts";
import type { Expected } from "./recorded.ts";

const CONFLICT = { code: "transaction_conflict", details: { sqlite_code: 517 } };
const OUTCOME = { rowCount: 0, changes: 2, lastInsertRowid: 7, totalChanges: 9 };
const FIELDS = { format: "json", count: 1, bytes: Uint8Array.of(1, 2, 3), outcome: OUTCOME };
const EXPECTED = { size: 3, bytes: Uint8Array.of(1, 2, 3), counters: OUTCOME };

function entryOf(expected: Expected | undefined) {
  const recorded = { format: "json", rowShape: "arrays", wallMs: 0, expected } as const;
  return { sql: "SELECT 1", parameters: [], recorded };
}

Deno.test("isJournalEntry() accepts only a recorded statement", () => {
  const statements = [entryOf(undefined), { sql: "SELECT 1", parameters: [] }, undefined];
  deepStrictEqual(statements.map(isJournalEntry), [true, false, false]);
});

Deno.test("isExpected() compares the size and every byte, directly or by digest", () => {
  for (const bytes of [EXPECTED.bytes, hexDigestOf(EXPECTED.bytes)]) {
    const results = [[1, 2, 3], [1, 2, 4], [0, 2, 3], [1, 2], [1, 2, 3, 0]].map((each) =>
      isExpected({ size: 3, bytes }, { bytes: Uint8Array.from(each) })
    );
    deepStrictEqual(results, [true, false, false, false, false]);
    strictEqual(isExpected({ size: 4, bytes }, FIELDS), false);
  }
});

Deno.test("isExpected() compares the counters that a client receives, even if the bytes are equal", () => {
  const matches = (change: object) => isExpected(EXPECTED, { ...FIELDS, outcome: { ...OUTCOME, ...change } });
  strictEqual(matches({ totalChanges: 0 }), true);
  strictEqual(matches({ changes: 2n, lastInsertRowid: 7n }), true);
  for (const name of ["changes", "lastInsertRowid"] as const) {
    for (const value of [OUTCOME[name] - 1, OUTCOME[name] + 1]) {
      strictEqual(matches({ [name]: value }), false);
    }
  }
  strictEqual(isExpected(EXPECTED, { bytes: FIELDS.bytes }), false);
  strictEqual(isExpected({ ...EXPECTED, counters: undefined }, FIELDS), true);
  const large = { ...EXPECTED, counters: { ...OUTCOME, lastInsertRowid: 2n ** 60n } };
  strictEqual(
    isExpected(large, { ...FIELDS, outcome: { ...OUTCOME, lastInsertRowid: 2n ** 60n + 1n } }),
    false,
  );
});

Deno.test("replay() returns the result only if the client received the same one", () => {
  strictEqual(replay(entryOf(EXPECTED), () => FIELDS), FIELDS);
  strictEqual(replay(entryOf(undefined), () => FIELDS), FIELDS);
  throws(() => replay(entryOf(EXPECTED), () => ({ ...FIELDS, bytes: Uint8Array.of(3, 2, 1) })), CONFLICT);
});

Deno.test("replay() reports a conflict for errors that the data caused, and passes on all others", () => {
  const failing = (error: Error) => () =>
    replay(entryOf(EXPECTED), () => {
      throw error;
    });
  const [generic, constraint, unique, mismatch, noMemory, interrupt, corrupt, full] = [
    1,
    19,
    2067,
    20,
    7,
    9,
    11,
    13,
  ].map((code) => new SqliteError(code, "failed", undefined));
  for (const error of [generic, constraint, unique, mismatch]) throws(failing(error!), CONFLICT);
  const imitation = Object.assign(new Error("failed"), { primaryCode: 1 });
  for (const error of [noMemory, interrupt, corrupt, full, new NodeError("timeout", "late"), imitation]) {
    throws(failing(error!), (thrown) => thrown === error);
  }
});
