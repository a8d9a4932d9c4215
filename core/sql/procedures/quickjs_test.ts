import assert from "node:assert/strict";
import { LIMITS } from "../../base/limits.ts";
import type { ScriptHost, ScriptMemory } from "./script_engine.ts";
import { scriptsOf } from "./script_file.ts";

const HOST: ScriptHost = { ask: () => "{}", print: () => {}, shouldStop: () => false };

Deno.test("an engine limits the number of open memories and evicts the least recently used", async () => {
  const engine = scriptsOf();
  const memories: ScriptMemory[] = [];
  for (let i = 0; i < LIMITS.procedureMemoriesMax; i++) memories.push(await engine.open());
  const code = "function walraft(name) { return '=' + name }";
  const [first, second] = memories.slice(0, 2).map((memory) => memory.load(code, HOST));
  assert.equal(first!.run("a", ""), "=a");
  await engine.open();
  await engine.open();
  assert.deepEqual(memories.flatMap(({ isSpent }, i) => isSpent ? [i] : []), [2, 3]);
  memories[1]!.close();
  assert.throws(() => second!.run("a", ""), /closed/);
  assert.equal(first!.run("b", ""), "=b");
});
