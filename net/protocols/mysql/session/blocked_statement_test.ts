import { equal } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

const OBSTACLES: Record<string, (sessions: MysqlSessions) => unknown> = {
  "is late": ({ faults }) => faults.activity = () => new Promise(() => {}),
  "fails": ({ faults }) => faults.activity = () => Promise.reject(new NodeError("timeout", "Too slow")),
  "is truncated": async (sessions) => {
    for (let count = 0; count < LIMITS.activitiesMax; count++) {
      void sessions.connect().send("UPDATE t SET n = n");
    }
    await sessions.cluster.advance(100);
  },
};

for (const [name, obstruct] of Object.entries(OBSTACLES)) {
  Deno.test(`a blocked write releases its named lock if the activity report ${name}`, async () => {
    await using sessions = await MysqlSessions.start();
    const waiter = sessions.connect();
    const client = sessions.connect();
    await client.run("DO GET_LOCK('a', 0)");
    await waiter.run("BEGIN", "UPDATE t SET n = 20");
    await obstruct(sessions);
    const sent = client.send("UPDATE t SET n = n + 1 WHERE id = 1 AND RELEASE_LOCK('a')");
    await waiter.expect("SELECT GET_LOCK('a', 1)", "1");
    await waiter.run("COMMIT");
    equal(await sessions.cluster.finish(sent), "ok");
    await waiter.expect("SELECT n FROM t", "21");
  });
}

Deno.test("a write that waits for a majority keeps the lock whose release it skipped", async () => {
  await using sessions = await MysqlSessions.start(3);
  const { cluster } = sessions;
  const client = sessions.connect();
  await client.run("DO GET_LOCK('a', 0)", "UPDATE t SET n = 1");
  for (const id of [2, 3]) cluster.network.link(1, id).delayMs = 350;
  await client.expect("UPDATE t SET n = IF(n, 2, RELEASE_LOCK('a'))", "ok", 0);
  await client.expect("SELECT RELEASE_ALL_LOCKS()", "1");
});

Deno.test("a late activity report does not affect a finished write, or a query that takes no lock", async () => {
  await using sessions = await MysqlSessions.start();
  const { cluster, faults } = sessions;
  const client = sessions.connect();
  const writer = sessions.connect();
  await client.run("DO GET_LOCK('a', 0)", "SELECT n FROM t");
  faults.activity = () => new Promise(() => {});
  await writer.run("BEGIN IMMEDIATE");
  const write = client.send("UPDATE t SET n = IF(n, 2, RELEASE_LOCK('a'))");
  await cluster.advance(300);
  await writer.run("COMMIT");
  equal(await cluster.finish(write), "ok");

  const gate = Promise.withResolvers<void>();
  faults.query = async (request) => {
    if (request.database === "main") await gate.promise;
    return await cluster.node(1).query(request);
  };
  const query = client.send("SELECT IF(n, 1, RELEASE_LOCK('a')) FROM t");
  await cluster.advance(1_000);
  gate.resolve();
  equal(await cluster.finish(query), "1");
  await client.expect("SELECT RELEASE_ALL_LOCKS()", "1");
});
