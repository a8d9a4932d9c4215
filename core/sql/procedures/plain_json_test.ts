import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import { bundleModule } from "../../../net/cli/procedures/bundle_module.ts";
import { unpack } from "../../../net/common/packed_json.ts";
import { readStoredJson } from "../../base/json/call_json.ts";
import { deployModule } from "../../../tests/support/script_module.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";

const MODULES = fileURLToPath(new URL("../../../tests/formats/modules/", import.meta.url));

/** Generates JSON in the form that plain mode writes. */
const { json } = fc.letrec<{ json: string }>((tie) => {
  const key = fc.oneof(
    fc.constantFrom("int64", "base64", "real", "object", "__proto__", "toJSON", "constructor", "then"),
    // Exclude integer keys, which JavaScript objects reorder.
    fc.string().filter((name) => !/^\d+$/.test(name)),
  );
  const leaf = fc.oneof(
    fc.constantFrom(null, true, false, "5", "AAEC", "Infinity", "\0", "\ud800"),
    fc.string({ unit: "binary" }),
    fc.integer(),
    fc.double({ noNaN: true, noDefaultInfinity: true }),
  );
  return {
    json: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(leaf.map((value) => JSON.stringify(value)), fc.bigInt().map(String), fc.constant("-0.0")),
      fc.array(tie("json"), { maxLength: 3 }).map((items) => `[${items.join(",")}]`),
      fc.uniqueArray(fc.tuple(key, tie("json")), { maxLength: 2, selector: ([name]) => name })
        .map((fields) => `{${fields.map(([name, value]) => `${JSON.stringify(name)}:${value}`).join(",")}}`),
    ),
  };
});

/**
 * @param code a build of `everything.ts`. Its `remember` procedure stores a value in the cache and reads it
 * back.
 */
async function openWith(code: string): Promise<(name: string, input: string, mode?: string) => string> {
  const database = await SqlDatabase.open();
  await database.writer.prepareCalls();
  deployModule(database, "m", code);
  return (name, input, mode = "plain") =>
    database.execute(`CALL ${name}(?, '${mode}')`, [input]).rows![0]![0] as string;
}

for (const origin of ["contract_1.txt", "everything.ts"]) {
  Deno.test(`any JSON passes through a procedure, a job and the cache in plain mode (${origin})`, async () => {
    const path = MODULES + origin;
    const call = await openWith(
      origin.endsWith(".txt") ? await Deno.readTextFile(path) : (await bundleModule(path)).code,
    );
    const passes = fc.property(json, (text) => {
      assert.equal(call("m.remember", `{"value":${text}}`), `[${text},null]`);
      assert.equal(call("cache.get", '{"key":"golden:1"}'), text);
      call("cache.set", `{"key":"k","value":${text}}`);
      assert.equal(call("cache.get", '{"key":"k"}'), text);
      call("jobs.add", `{"name":"a","data":${text}}`);
      const taken = call("jobs.take", '{"names":"a"}');
      assert.equal(/"data":([^]*),"attempt":1}\]/.exec(taken)?.[1], text);
    });
    await fc.assert(passes, { seed: 1, numRuns: 200 });
  });
}

Deno.test("an older module reads malformed tags as objects, and long integers exactly", async () => {
  const call = await openWith(await Deno.readTextFile(`${MODULES}contract_1.txt`));
  const cases: [sent: string, arrived: string][] = [
    ['{"object":"invoice"}', '{"object":"invoice"}'],
    ['{"real":"estate"}', '{"real":"estate"}'],
    ['{"object":[1]}', '{"object":[1]}'],
    ['{"object":1234567890123456789}', '{"object":1234567890123456789}'],
    ['{"object":{"int64":"5"}}', '{"int64":"5"}'],
    ['{"object":{"id":1}}', '{"object":{"id":1}}'],
    ['{"data":{"object":{}}}', '{"data":{"object":{}}}'],
    ['[{"object":{"id":{"int64":"5"},"real":1}}]', '[{"object":{"id":5,"real":1}}]'],
    ['{"object":{"real":"estate"}}', '{"real":"estate"}'],
    ['{"object":{"object":{"id":1}}}', '{"object":{"id":1}}'],
    ['{"int64":"5"}', "5"],
    ['{"base64":"AAEC"}', '{"base64":"AAEC"}'],
  ];
  for (const [sent, arrived] of cases) {
    call("m.remember", `{"value":${sent}}`, "tagged");
    assert.equal(call("cache.get", '{"key":"golden:1"}'), arrived);
    call("cache.set", `{"key":"k","value":${sent}}`, "tagged");
    assert.equal(call("cache.get", '{"key":"k"}'), arrived);
  }
  assert.equal(call("m.remember", '{"value":1152921504606847000}', "tagged"), "[1152921504606847000,null]");
});

Deno.test("a stored value loses a wrapper that it does not need", () => {
  const stored = JSON.stringify(readStoredJson('{"object":{"id":1}}', true));
  assert.deepEqual(unpack(JSON.parse(stored)), { id: 1 });
});

Deno.test("deep nesting and numbers that would lose precision are rejected", async () => {
  const call = await openWith(await Deno.readTextFile(`${MODULES}contract_1.txt`));
  const set = (value: string): string => call("cache.set", `{"key":"k","value":${value}}`);
  for (const number of ["1e999", "1e-999", "0.12345678901234567890123", "9007199254740993.0"]) {
    assert.match(errorOf(() => set(number)).message, /send it as a string/);
  }
  set("0.10000000000000001");
  const nested = (depth: number, leaf: string): string =>
    '{"object":'.repeat(depth) + leaf + "}".repeat(depth);
  set(nested(1_000, "1"));
  assert.equal(call("cache.get", '{"key":"k"}'), nested(1_000, "1"));
  for (const value of [nested(1_001, "1"), nested(50_000, "12345678901234567890")]) {
    assert.equal(errorOf(() => set(value)).details.limit?.name, "json_depth");
  }
});
