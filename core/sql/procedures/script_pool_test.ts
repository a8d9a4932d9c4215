import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { LIMITS } from "../../base/limits.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { openSandbox, type Sandbox } from "./quickjs.ts";
import { compileQuickJs } from "./quickjs_instance.ts";
import type { Script, ScriptHost } from "./script_engine.ts";
import { scriptFile } from "./script_file.ts";
import { ScriptPool } from "./script_pool.ts";
import { SharedCode } from "./shared_code.ts";

const MIB = 1024 * 1024;
const UTF8 = new TextDecoder();
const QUICKJS = compileQuickJs(readFileSync(scriptFile()));
const EVALUATE = `let count = 0; function walraft(_, code) { return "=" + eval(code); }`;

class Fixture {
  readonly sandboxes: Sandbox[] = [];
  readonly pool: ScriptPool;
  loads = 0;

  constructor(bytesMax: number) {
    this.pool = new ScriptPool(async () => {
      this.sandboxes.push(await openSandbox(QUICKJS, 24 * MIB));
      return this.sandboxes.at(-1)!;
    }, bytesMax);
  }

  /** The pool has two sandboxes until it is prepared again. */
  static async open(bytesMax: number = LIMITS.procedureKeptBytesMax): Promise<Fixture> {
    const fixture = new Fixture(bytesMax);
    await fixture.pool.prepare();
    return fixture;
  }

  script(prefix = "", given: Partial<ScriptHost> = {}): Script {
    const host = { ask: () => "asked", print: () => {}, shouldStop: () => false, ...given };
    const started = this.pool.start(prefix, host);
    if (started === undefined) this.loads++;
    return started ?? this.pool.load(`${prefix}; ${EVALUATE}`, host, prefix);
  }

  scripts(length: number, prefix = ""): Script[] {
    return Array.from({ length }, () => this.script(prefix));
  }
}

const evaluate = (script: Script, code: string): string => script.run("", code).slice(1);

Deno.test("each module is compiled once, and each script keeps its own variables and host", async () => {
  const fixture = await Fixture.open();
  const random = new SeededRandom(1);
  const scripts = Array.from({ length: 40 }, (_, i) => ({
    script: fixture.script(`const list = [], pad = "x".repeat(${i % 3}e5)`, { ask: () => `host ${i}` }),
    list: [] as string[],
  }));
  for (let step = 0; step < 300; step++) {
    const i = random.integer(0, scripts.length - 1);
    const { script, list } = scripts[i]!;
    list.push(`host ${i}`.repeat(step));
    assert.equal(evaluate(script, `list.push(walraftAsk().repeat(${step})), list`), String(list));
    if (step % 100 === 0) await fixture.pool.prepare();
  }
  assert.equal(fixture.loads, 3);
});

Deno.test("nothing that a call leaves behind reaches another script, however the call ends", async () => {
  const pollute = `count = globalThis.left = Object.prototype.inherited = Math.max = "secret";
    globalThis.large = "secret".repeat(5e4); delete globalThis.walraftAsk;`;
  const inspect = `[count, typeof left, typeof {}.inherited, Math.max(1), walraftAsk()]`;
  for (
    const ending of [
      "0",
      "throw count",
      "Promise.reject(count)",
      "Promise.resolve().then(() => count++); throw count",
      "new Promise(() => {}).then(() => count++)",
      "for (;;);",
      "for (;;) (async () => { for (;;); })()",
      "for (const all = [];;) all.push(new Uint8Array(1e6))",
      "JSON.parse('['.repeat(1e5))",
    ]
  ) {
    const fixture = await Fixture.open();
    let checks = 0;
    const host = { shouldStop: () => ++checks > 1 };
    const [loaded, earlier, copied] = [
      fixture.script("", host),
      fixture.scripts(3),
      fixture.script("", host),
    ];
    for (const script of [loaded, copied]) {
      checks = -1;
      try {
        script.run("", pollute + ending);
      } catch {
        // Other tests check the errors.
      }
    }
    const haveSecret = () =>
      fixture.sandboxes.map(({ memory }) =>
        UTF8.decode(new Uint8Array(memory.buffer, 5e6, 1e6)).includes("secret")
      );
    assert.deepEqual(haveSecret(), [true, true], ending);
    loaded.close();
    for (const script of [...earlier, ...fixture.scripts(3)]) {
      assert.equal(evaluate(script, inspect), "0,undefined,undefined,1,asked", ending);
    }
    assert.deepEqual(haveSecret(), [false, false], ending);
  }
});

Deno.test("scripts from one image get different random numbers", async () => {
  const fixture = await Fixture.open();
  const scripts = fixture.scripts(10);
  const numbers = [...scripts, ...scripts].map((script) => evaluate(script, "Math.random()"));
  assert.deepEqual([new Set(numbers).size, fixture.loads], [20, 1]);
});

Deno.test("a module that uses the clock or random numbers while loading is loaded for each script", async () => {
  const fixture = await Fixture.open();
  for (const source of ["Math.random()", "Date.now()", "new Date()", "walraftAsk()"]) {
    for (const prefix of [`var id = ${source}`, `var id; Promise.resolve().then(() => id = ${source})`]) {
      fixture.loads = 0;
      const scripts = fixture.scripts(4, prefix);
      const ids = scripts.map((script) => evaluate(script, "id"));
      assert.deepEqual(scripts.map((script) => evaluate(script, "id")), ids);
      assert.equal(fixture.loads, 4, prefix);
      if (source === "Math.random()") assert.equal(new Set(ids).size, 4);
    }
  }
});

Deno.test("a full pool closes old scripts, but keeps their compiled code", async () => {
  const fixture = await Fixture.open(4 * MIB);
  const { pool } = fixture;
  const scripts: Script[] = [];
  for (let i = 0; i < 60; i++) {
    scripts.push(fixture.script());
    assert.equal(evaluate(scripts[i]!, "globalThis.kept = new Uint8Array(1e5), ++count"), "1");
    await pool.prepare();
    assert.ok(pool.keptBytes <= 4 * MIB);
  }
  assert.throws(() => evaluate(scripts[5]!, "count"), /closed/);
  assert.deepEqual([evaluate(scripts[55]!, "count"), fixture.loads, fixture.sandboxes.length], ["1", 1, 2]);
  pool.clear();
  assert.deepEqual([pool.keptBytes, scripts.every((script) => script.isClosed())], [0, true]);
});

Deno.test("scripts that are too large to save keep their variables while sandboxes are available", async () => {
  const fixture = await Fixture.open();
  const scripts: Script[] = [];
  for (let i = 0; i <= LIMITS.procedureMemoriesMax; i++) {
    scripts.push(fixture.script());
    evaluate(scripts[i]!, "globalThis.kept = new Uint8Array(1.2e6), 0");
    if (fixture.pool.needsUpkeep) await fixture.pool.prepare();
  }
  assert.deepEqual(scripts.flatMap((script, i) => script.isClosed() ? [i] : []), [0]);
});

Deno.test("the largest image and its saved growth fit in a new sandbox", async () => {
  const fixture = await Fixture.open();
  const prefix = `const table = new Uint8Array(${LIMITS.moduleImageBytesMax - MIB / 4})`;
  const script = fixture.script(prefix);
  evaluate(
    script,
    `globalThis.kept = new Uint8Array(${LIMITS.procedureSavedGrowthBytesMax - 1e4}).fill(7), 0`,
  );
  fixture.scripts(2, prefix);
  await fixture.pool.prepare();
  assert.deepEqual([evaluate(script, "kept.at(-1)"), fixture.loads], ["7", 1]);
});

Deno.test("a module can be loaded while another script is running", async () => {
  const fixture = await Fixture.open();
  fixture.scripts(3);
  const outer = fixture.script("", { ask: () => evaluate(fixture.script("const inner = 7"), "inner") });
  assert.equal(evaluate(outer, "[++count, walraftAsk(), ++count]"), "1,7,2");
});

Deno.test("one request that calls many modules does not keep the peak memory of each", async () => {
  const fixture = await Fixture.open(20 * MIB);
  const scripts: Script[] = [];
  for (let i = 0; i < 6; i++) {
    scripts.push(fixture.script());
    await fixture.pool.prepare();
  }
  for (const script of scripts) assert.equal(evaluate(script, "new Uint8Array(12e6), ++count"), "1");
  // These scripts are too large to save, so each open script has a sandbox.
  assert.ok(scripts.filter((script) => !script.isClosed()).length <= 2);
  assert.equal(evaluate(scripts.at(-1)!, "count"), "1");
});

Deno.test("a cleared pool stays empty until a call needs it", async () => {
  const { pool } = await Fixture.open();
  pool.clear();
  assert.deepEqual([pool.isReady, pool.needsUpkeep], [false, false]);
});

Deno.test("code that an uploaded file stores as text is identified by its content", () => {
  const code = new SharedCode();
  assert.notEqual(code.idOf("one", "shop"), code.idOf("two", "shop"));
});
