import { deepStrictEqual, equal, notEqual } from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { SentStatements } from "./sent_statements.ts";

const PLAIN = { sql: "SELECT 1", level: undefined, maxAgeMs: undefined };

Deno.test("SentStatements keeps one statement for each SQL string and level", () => {
  const statements = new SentStatements();
  const variants = [PLAIN, { ...PLAIN, level: "stale" }, { ...PLAIN, level: "stale", maxAgeMs: 5 }];
  for (const variant of variants) statements.add(variant, 10);
  deepStrictEqual(variants.map((variant) => statements.find(variant)?.number), [0, 1, 2]);
  equal(statements.find({ ...PLAIN, maxAgeMs: 5 }), undefined);
});

Deno.test("toResponse() equals the parsed body, whether or not the columns are known", () => {
  const statement = new SentStatements().add({ ...PLAIN, level: "stale" }, 10);
  let earlier: unknown;
  for (const [at, name] of ["a", "a", "b", "b", "w".repeat(5_000), "a"].entries()) {
    const fields = { columns: [name], types: [null], rows: [[at]] };
    const facts = { index: at, ageMs: at === 0 ? Infinity : 2, timeMs: 3 };
    const response = statement.toResponse(encode(fields).subarray(1), facts, { rows: "arrays" });
    deepStrictEqual(response, {
      columns: fields.columns,
      types: fields.types,
      decodedRows: fields.rows,
      index: at,
      level: "stale",
      age_ms: at === 0 ? undefined : 2,
      time_ms: 3,
    });
    notEqual(response.columns, earlier);
    earlier = response.columns;
  }
});
