/** Tests named locks, which applications use to coordinate work. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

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
