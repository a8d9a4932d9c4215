import { deepEqual, equal, throws } from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { callModule, deployModule } from "../../../tests/support/script_module.ts";
import { moduleText } from "../../../tests/support/module_text.ts";
import { LIMITS } from "../../base/limits.ts";

Deno.test("a batch has a limit on its statements, and names the one that the policy rejects", async () => {
  const database = await SqlDatabase.open();
  const statements = Array(LIMITS.statementsPerBatchMax + 1).fill("SELECT 1");
  equal(errorOf(() => database.batch(statements)).details.limit?.value, LIMITS.statementsPerBatchMax);
  equal(errorOf(() => database.batch(["SELECT 1", "VACUUM"])).details.statement_index, 1);
});

Deno.test("a failed call undoes only its own writes, and a reading procedure cannot write", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t (a)");
  await database.writer.prepareCalls();
  const procedures = `fail() { ask("INSERT INTO t VALUES (2)"); throw new Error("stop"); },
    store() { ask("CALL cache.set(?)", '{"key": "a", "value": 1}'); },
    load() { return ask("CALL cache.get(?)", '{"key": "a"}')[0].result; },
    sneak() { ask("DELETE FROM t"); }`;
  deployModule(database, "shop", moduleText(procedures, ["load", "sneak"]));
  throws(() => database.inside("INSERT INTO t VALUES (1)", "CALL shop.store()", "CALL shop.fail()"), /stop/);
  database.commitTransaction();
  throws(() => database.execute("CALL shop.sneak()"), /declared to read/);
  equal(callModule(database, "shop.load", null).result, "1");
  deepEqual(await database.rows("SELECT * FROM t"), [[1]]);
});
