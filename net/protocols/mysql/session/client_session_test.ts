import { ok, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { ClientMemory } from "../../../server/sessions/client_memory.ts";
import { Accounts } from "../accounts.ts";
import { PreparedStatement } from "../sql/prepared_statement.ts";
import { ClientSession } from "./client_session.ts";
import { NamedLocks } from "../locks/named_locks.ts";
import { ReadLocks } from "../locks/read_locks.ts";

Deno.test("a transaction's short query returns synchronously, and still checks the token", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)"));
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1, 'first row')"));
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock, "admin secret");
  for (const snapshotIsolation of [true, false]) {
    const { id, token } = await cluster.finish(
      access.tokens.create({
        role: "client",
        grants: [{ database: "main", right: "write" }],
        expiresMs: undefined,
        note: "",
      }),
    );
    const principal = await cluster.finish(access.admit(token));
    const session = new ClientSession({
      node: access.nodeFor(principal),
      accounts: new Accounts(access, principal, id),
      clock,
      compatibility: access.compatibility,
      connectionId: 1,
      countsFound: false,
      createDatabases: false,
      kill: () => Promise.resolve(false),
      locks: new NamedLocks({ node: cluster.node(1), clock, random: new SeededRandom(1), onLost: () => {} }),
      readLocks: new ReadLocks({ node: cluster.node(1), clock, random: new SeededRandom(1) }),
      memory: new ClientMemory(),
      principal,
      snapshotIsolation,
    });
    const prepare = async (sql: string, ...values: number[]) => {
      const prepared = new PreparedStatement(sql, session.facts);
      const plan = await cluster.finish(session.facts.knownTables.withTables(() => prepared.plan(values)));
      return () =>
        session.run(plan, () => plan.statement, {
          values,
          format: "mysql_prepared",
          signal: new AbortController().signal,
        });
    };
    const [begin, query] = [await prepare("BEGIN"), await prepare("SELECT v FROM t WHERE id = ?", 1)];
    await cluster.finish(begin());
    await cluster.untilInline(1, "reads", () => cluster.finish(query()));
    const result = query();
    ok("bytes" in result && Buffer.from(result.bytes).includes("first row"));
    await cluster.finish(access.tokens.revoke(id));
    await rejects(cluster.finish(query()), { code: "unauthorized" });
    await cluster.finish(session.close());
  }
  await cluster.close();
});
