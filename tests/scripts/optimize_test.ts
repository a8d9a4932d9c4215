import { deepStrictEqual, rejects } from "node:assert/strict";
import { WireNode } from "../dqlite/wire_node.ts";
import { dqlite, libsql, line, mysql } from "./protocols.ts";
import { ScriptNode } from "./script_node.ts";

const OPTIMIZE = "PRAGMA optimize;";
const SENDERS: Readonly<Record<string, (node: ScriptNode) => Promise<string | undefined>>> = {
  "db.run()": (node) => node.db.run(OPTIMIZE).then(() => undefined),
  libSQL: async (node) => (await libsql(node, [OPTIMIZE]))[0]!.error,
  dqlite: async (node) => (await dqlite(node, [OPTIMIZE]))[0]!.error,
  MySQL: async (node) => (await mysql(node, [OPTIMIZE]))[0]!.error,
  line: async (node) => (await line(node, [OPTIMIZE])).error,
};

Deno.test("PRAGMA optimize is a write only if a table needs statistics", async (test) => {
  await using node = new ScriptNode(await WireNode.start());
  await node.create();
  for (const [name, send] of Object.entries(SENDERS)) {
    await test.step(name, async () => {
      await node.db.batch(["DROP INDEX IF EXISTS i", "CREATE INDEX i ON p (v)"]);
      deepStrictEqual(await send(node), undefined);
      deepStrictEqual((await node.db.query("SELECT stat FROM sqlite_stat1 WHERE idx = 'i'")).rows, [{
        stat: "3 1",
      }]);
      const holder = await node.wire.node.beginTransaction("main", { access: "write", timeoutMs: 5_000 });
      deepStrictEqual([await send(node), holder.isOpen], [undefined, true]);
      await holder.rollback();
    });
  }
  await node.client.dropDatabase("main");
  await libsql(node, [OPTIMIZE]);
  await rejects(node.db.run(OPTIMIZE), { code: "database_not_found" });
});
