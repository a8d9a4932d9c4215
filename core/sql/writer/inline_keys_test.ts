import { equal, ok, throws } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { LIMITS } from "../../base/limits.ts";
import { HOUR_MS } from "../../base/tables/key_age.ts";

const INSERT = "INSERT INTO t VALUES (?) RETURNING zeroblob(a)";

Deno.test("the main thread expires a few small keys, and leaves large responses to an executor", async () => {
  for (const bytes of [1, 3_000]) {
    const db = await SqlDatabase.open();
    db.execute("CREATE TABLE t (a)");
    let writes = 0;
    const write = (size = 1) => db.execute(INSERT, [size], { idempotencyKey: `key ${writes++}` });
    const count = (table: string) => Number(db.execute(`SELECT count(*) FROM ${table}`).rows![0]![0]);
    while (writes < 50) write(bytes);
    for (let hour = 1; hour < LIMITS.idempotencyKeyHours; hour++) {
      db.clock.advance(HOUR_MS + 1_000);
      write();
    }
    db.clock.advance(HOUR_MS + 1_000);
    const before = writes;
    await db.reopenWriter(undefined, true);
    if (bytes > 1) {
      throws(() => write(), /An executor must remove/);
      await db.reopenWriter();
    }
    write();
    equal(count("t"), before + 1);
    const isKept = (at: number) => {
      const rows = count("t");
      db.execute(INSERT, [bytes], { idempotencyKey: `key ${at}` });
      return count("t") === rows;
    };
    equal(isKept(49), bytes === 1);
    ok(!isKept(0));
    db.close();
  }
});
