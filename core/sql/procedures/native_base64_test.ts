import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { bundleModule } from "../../../net/cli/procedures/bundle_module.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { type Script, type ScriptHost, ScriptStopped } from "./script_engine.ts";
import { scriptsOf } from "./script_file.ts";

const MODULES = fileURLToPath(new URL("../../../tests/formats/modules/", import.meta.url));
const STORED = Deno.readTextFileSync(`${MODULES}contract_1.txt`);
const CURRENT = (await bundleModule(`${MODULES}everything.ts`)).code;
const EVALUATE = `function walraft(_, code) { return "=" + eval(code); }`;
const engine = scriptsOf();

/** The host returns the value that was cached last. */
async function load(code: string, shouldStop: ScriptHost["shouldStop"] = () => false): Promise<Script> {
  let result = "null";
  const ask = (sql: string, values: string): string => {
    if (sql.includes("cache.set")) result = JSON.stringify(JSON.parse(JSON.parse(values)[0]).value);
    return JSON.stringify({ rows: [{ result }] });
  };
  const runtime = await engine.open();
  return runtime.load(code, { ask, print: () => {}, shouldStop });
}

function roundTrip(script: Script, base64: string): unknown {
  return JSON.parse(script.run("remember", JSON.stringify({ value: { base64 } })).slice(1))[0];
}

Deno.test("bytes pass through a module without a loop in JavaScript", async () => {
  const base64 = new SeededRandom(1).bytes(50_000).toBase64();
  // QuickJS checks the time limit every 10,000 steps, and each conversion checks it once.
  let checks = 0;
  const script = await load(CURRENT, () => ++checks < 0);
  checks = 0;
  assert.deepEqual(roundTrip(script, base64), { base64 });
  assert.ok(checks < 25, `${checks} checks`);
});

Deno.test("a stored module that has its own conversion loops returns the same bytes", async () => {
  const script = await load(STORED);
  for (const length of [0, 1, 2, 3, 50_000]) {
    const base64 = new SeededRandom(1).bytes(length).toBase64();
    assert.deepEqual(roundTrip(script, base64), { base64 });
  }
});

Deno.test("a module converts only valid base64", async () => {
  const random = new SeededRandom(2);
  const valid = Array.from({ length: 8 }, (_, length) => random.bytes(length).toBase64());
  const invalid = [
    "A",
    "AA",
    "AAA ",
    "AA= ",
    "A===",
    "====",
    "AA==AAAA",
    "AAAA    ",
    "AAAA\0AAA",
    "AA-_",
    "AAAä",
  ];
  const script = await load(CURRENT);
  for (const base64 of valid) assert.deepEqual(roundTrip(script, base64), { base64 });
  assert.deepEqual(roundTrip(script, "AB=="), { base64: "AA==" });
  for (const base64 of invalid) assert.deepEqual(roundTrip(script, base64), { object: { base64 } });
});

Deno.test("a view encodes only its own bytes, and a conversion checks the time limit", async () => {
  let isLate = false;
  const script = await load(EVALUATE, () => isLate);
  const code = "walraftToBase64(Uint8Array.of(1, 2, 3, 4).subarray(1, 3))";
  assert.equal(script.run("", code), "=AgM=");
  isLate = true;
  assert.throws(() => script.run("", code), ScriptStopped);
});
