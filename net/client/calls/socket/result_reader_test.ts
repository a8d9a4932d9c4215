import { deepStrictEqual, throws } from "node:assert/strict";
import * as fc from "fast-check";
import { ENGINE_NAMES } from "../../../../core/sql/engine.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SqlDatabase } from "../../../../tests/support/sql_database.ts";
import { markReals } from "../../values/json_values.ts";
import { type RowOptions, toRows } from "../../values/results.ts";
import { SentStatement } from "./sent_statements.ts";

const FACTS = { index: 1, ageMs: 0, timeMs: 0 };
const SQL = 'SELECT ?1 AS a, CAST(?1 AS TEXT) AS __proto__, ?2 AS a, ?3 AS "é" FROM (VALUES (1), (2), (3))';
const edge = fc.tuple(fc.integer({ min: 0, max: 63 }), fc.constantFrom(-1n, 0n), fc.constantFrom(-1n, 1n))
  .map(([bits, offset, sign]) => BigInt.asIntN(64, sign * (1n << BigInt(bits)) + offset));
const VALUE = fc.oneof(
  fc.constantFrom(null, -0, Infinity, -Infinity, "", "\ufeffa", "x".repeat(70_000), "é".repeat(200)),
  edge,
  fc.double({ noNaN: true }),
  fc.string({ unit: "binary-ascii", maxLength: 400, size: "max" }),
  fc.string({ unit: "binary", maxLength: 40 }),
  // As text, most of these are invalid UTF-8.
  fc.uint8Array({ maxLength: 300, size: "max" }),
);

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a result has the same rows in MessagePack as in JSON`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.execute("CREATE TABLE t (v)");
    const reader = await database.openReader();
    const statement = new SentStatement(0, undefined);
    const modes = fc.record<RowOptions>({
      rows: fc.constantFrom("arrays", "objects"),
      integers: fc.constantFrom("number", "bigint"),
    });
    const property = fc.property(fc.tuple(VALUE, VALUE, VALUE), modes, (parameters, options) => {
      const job = { sql: SQL, parameters, viewIndex: database.pages.tip, deadlineMs: Infinity };
      const bytesOf = (format: string) => reader.query({ ...job, format, rowShape: "arrays" }).fields.bytes;
      const text = `{${new TextDecoder("utf-8", { fatal: true }).decode(bytesOf("json"))}}`;
      const expected = JSON.parse(options.integers === "bigint" ? markReals(text) : text);
      const packed = bytesOf("msgpack");
      const response = statement.toResponse(packed, FACTS, options);
      deepStrictEqual([response.columns, response.types], [expected.columns, expected.types]);
      deepStrictEqual(toRows(response, options), toRows(expected, options));
      throws(() => statement.toResponse(packed.subarray(0, -1), FACTS, options));
    });
    fc.assert(property, { seed: 1, numRuns: sized(300, 10_000) });
  });
}
