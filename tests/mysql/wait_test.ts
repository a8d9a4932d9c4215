/** Tests waiting for a database's write lock. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

Deno.test("when two connections alternate writes, the waiter times out and the lock holder continues", async () => {
  await withClient(async (first, port) => {
    const second = await PacketClient.connect(port);
    await second.logIn("anyone");
    await first.run("CREATE TABLE a (i INT)", "CREATE TABLE b (i INT)");
    strictEqual(await second.value("SELECT @@innodb_lock_wait_timeout"), "5");
    await second.run("SET SESSION innodb_lock_wait_timeout = 1");
    for (const begin of [[], ["BEGIN", "SELECT * FROM b"]]) {
      await first.run("BEGIN", "INSERT INTO a VALUES (1)");
      await second.run(...begin);
      const waited = await second.query("INSERT INTO b VALUES (1)");
      strictEqual("error" in waited && waited.error, 1205);
      await first.run("INSERT INTO a VALUES (2)", "COMMIT");
      await second.run("ROLLBACK", "INSERT INTO b VALUES (2)");
    }
    deepStrictEqual(await first.rows("SELECT i FROM a"), [["1"], ["2"], ["1"], ["2"]]);
    deepStrictEqual(await first.rows("SELECT i FROM b"), [["2"], ["2"]]);
    second.close();
  });
});

Deno.test("waiting for another connection's reservation does not cause a lock wait timeout", async () => {
  await withClient(async (first, port) => {
    const second = await PacketClient.connect(port);
    await second.logIn("anyone");
    await first.run("CREATE TABLE a (i INT)", "INSERT INTO a VALUES (0)");
    await second.run("SET SESSION innodb_lock_wait_timeout = 1");
    // The reservation doubles with each conflict, and outlasts the timeout in the last round.
    for (let round = 0; round < 4; round++) {
      await first.run("BEGIN", "SELECT i FROM a");
      // NOWAIT revokes the earlier reservations, which keeps the test short.
      if (round < 3) await second.run("SELECT i FROM a FOR UPDATE NOWAIT");
      await second.run("UPDATE a SET i = i + 1");
      const conflicted = await first.query("UPDATE a SET i = 0");
      strictEqual("error" in conflicted && conflicted.error, 1213);
      await first.run("ROLLBACK");
    }
    strictEqual(await first.value("SELECT i FROM a"), "4");
    second.close();
  });
});
