/** Checks that modules stored in databases keep running on later versions. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { callText } from "../../core/sql_text/call_statement.ts";
import type { Caller } from "../../core/base/caller.ts";
import { bundleModule } from "../../net/cli/procedures/bundle_module.ts";
import { errorOf, SqlDatabase } from "../support/sql_database.ts";

const directory = fileURLToPath(new URL("./modules/", import.meta.url));
const BIG = { int64: String(2n ** 60n) };

for (const origin of ["contract_1.txt", "everything.ts"]) {
  Deno.test(`the module in ${origin} runs`, async () => {
    const code = origin.endsWith(".txt")
      ? await Deno.readTextFile(directory + origin)
      : (await bundleModule(directory + origin)).code;
    const database = await SqlDatabase.open();
    await database.writer.prepareCalls();
    const call = (name: string, input: unknown = null): [unknown, unknown] => {
      const [module, procedure] = name.split(".") as [string, string];
      const { rows } = database.execute(callText(module, procedure), [JSON.stringify(input)]);
      const [result, printed] = rows![0] as [string, string | null];
      return [JSON.parse(result), printed];
    };
    const [{ hash: _hash, ...facts }] = call("modules.deploy", { name: "m", hash: origin, code }) as [
      { hash: string },
      null,
    ];
    assert.deepEqual(facts, {
      name: "m",
      changed: true,
      applied: 2,
      contract: 1,
      ...(origin.endsWith(".ts") && { library: 6 }),
      procedures: ["write", "refused", "remember", "cleanup", "count"],
      reads: ["count"],
      migrations: 2,
      timers: { cleanup: { every_ms: 3_600_000 } },
    });
    const response = { changes: 1, lastInsertRowid: 2, value: BIG };
    assert.deepEqual(call("m.write", { value: BIG }), [response, "wrote { value: 1152921504606846976n }"]);
    assert.equal(call("m.count")[0], 2);
    const failed = errorOf(() => call("m.write", { value: 1, fails: true }));
    assert.equal(failed.message, "m.write failed: It was to fail");
    assert.equal(failed.details.thrown?.name, "RangeError");
    assert.equal(errorOf(() => call("m.refused")).code, "constraint_failed");
    assert.equal(call("m.count")[0], 2);
    assert.deepEqual(call("m.remember", { value: BIG })[0], [BIG, null]);
    const [[job]] = call("jobs.list", { names: "golden.job" }) as [
      [{ priority: number; unique_key: string }],
      null,
    ];
    assert.deepEqual([job.priority, job.unique_key], [2, "one"]);
    database.close();
  });
}

Deno.test("the module in contract_2.txt runs", async () => {
  const code = await Deno.readTextFile(`${directory}contract_2.txt`);
  const database = await SqlDatabase.open();
  await database.writer.prepareCalls();
  const user = { subject: "ann", claims: '{"role":"editor"}' };
  const call = (name: string, input: unknown = null, mayRunInternal = false) => {
    const caller: Caller = { user, mayRunInternal, seesDiagnostics: true };
    return JSON.parse(
      database.execute(`CALL ${name}(?)`, [JSON.stringify(input)], { caller }).rows![0]![0] as string,
    );
  };
  const { contract, internal } = call("modules.deploy", { name: "m", hash: "golden", code });
  assert.deepEqual([contract, internal], [2, ["report", "secret"]]);
  assert.deepEqual(call("m.whoami"), { id: "ann", claims: { role: "editor" } });
  assert.equal(call("m.double", 2), 4);
  const dataOf = (name: string) => JSON.parse(errorOf(() => call(name)).details.thrown!.data_json!);
  assert.deepEqual(dataOf("m.double"), { issues: [{ path: [], message: "Not a number" }] });
  assert.deepEqual(dataOf("m.fail"), { big: BIG });
  assert.equal(errorOf(() => call("m.secret")).code, "forbidden");
  assert.equal(call("m.secret", null, true), 7);
  const [{ cron, time_zone, due_ms }] = call("timers.list");
  assert.deepEqual(
    [cron, time_zone, due_ms],
    ["0 9 1 1 *", "Europe/Berlin", Date.parse("2026-01-01T08:00Z")],
  );
  database.close();
});
