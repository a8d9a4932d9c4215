/** Tests named locks, which applications use to coordinate work. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { AS_ROWS, SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { withClient, withServer } from "./with_server.ts";

Deno.test("GET_LOCK is exclusive, and a waiter acquires the lock when its owner releases it or disconnects", async () => {
  await withClient(async (first, port) => {
    const second = await PacketClient.connect(port);
    await second.logIn("anyone");
    strictEqual(await first.value("SELECT GET_LOCK('a', 10) AS taken"), "1");
    deepStrictEqual(
      await second.rows("SELECT GET_LOCK('A', 0), IS_FREE_LOCK('a'), IS_FREE_LOCK('b'), RELEASE_LOCK('a')"),
      [
        ["0", "0", "1", "0"],
      ],
    );
    const waiting = second.value("SELECT IF(GET_LOCK('a', 10), 'mine', NULL)");
    strictEqual(await first.value("SELECT RELEASE_LOCK('a')"), "1");
    strictEqual(await waiting, "mine");
    strictEqual(await first.value("SELECT IS_USED_LOCK('a') = CONNECTION_ID()"), "0");
    const take = await first.prepare("SELECT GET_LOCK(?, ?)");
    const gone = take("a", "10");
    second.close();
    const response = await gone;
    deepStrictEqual("rows" in response && response.rows, [["1"]]);
    // A lock acquired twice must be released twice. A third release returns NULL.
    await first.run("DO GET_LOCK('a', 0)");
    deepStrictEqual(await first.rows("SELECT RELEASE_LOCK('a'), RELEASE_LOCK('a'), RELEASE_LOCK('a')"), [[
      "1",
      "1",
      null,
    ]]);
  });
});

Deno.test("a holder that loses its lock loses its connection", async () => {
  await withServer(undefined, async (port, _access, _events, node) => {
    const [holder, other] = [await PacketClient.connect(port), await PacketClient.connect(port)];
    for (const client of [holder, other]) await client.logIn("anyone");
    strictEqual(await holder.value("SELECT GET_LOCK('a', 0)"), "1");
    const statements = [{ sql: "UPDATE named_locks_1 SET node = 9, process = 'another'", parameters: [] }];
    await node.write({
      database: SETTINGS_DATABASE,
      kind: "execute",
      statements,
      timeoutMs: 10_000,
      ...AS_ROWS,
    });
    // This makes the node check all its locks immediately.
    strictEqual(await other.value("SELECT GET_LOCK('b', 0)"), "1");
    await rejects(holder.query("SELECT 1"));
    for (const client of [holder, other]) client.close();
  });
});
