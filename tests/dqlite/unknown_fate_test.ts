import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { type ErrorCode, NodeError } from "../../core/base/errors.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import type { WriteRequest } from "../../core/service/sql.ts";
import { isRetriedByClients } from "../../net/protocols/dqlite/codec/failure_codes.ts";
import { openAccess } from "../support/open_access.ts";
import type { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";

/**
 * Wraps a node to inject failures. A write whose SQL contains `'not_leader'` fails before it runs. A write
 * whose SQL contains `'commit_unknown'` fails after it runs.
 */
function losing(node: NodeService): NodeService {
  const write = async (request: WriteRequest) => {
    const code = /'(not_leader|commit_unknown)'/.exec(request.statements[0]?.sql ?? "")?.[1] as
      | ErrorCode
      | undefined;
    if (code === "not_leader") throw new NodeError(code, "Lost before the log");
    const response = await node.write(request);
    if (code !== undefined) throw new NodeError(code, "Lost on the way");
    return response;
  };
  return new Proxy(node, {
    get: (target, name) => {
      if (name === "write") return write;
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

async function losingClient(wire: WireNode): Promise<{ client: WireClient; close: () => Promise<void> }> {
  const other = new WireNode(wire.node, { access: openAccess(losing(wire.node), new SystemClock()) });
  const client = await other.open();
  return {
    client,
    close: async () => {
      client.close();
      await other.server.stop(1_000);
    },
  };
}

Deno.test("a write with an unknown outcome gets a code that clients do not retry (promise 5)", async () => {
  await using wire = await WireNode.start();
  const { client, close } = await losingClient(wire);
  await client.run("CREATE TABLE t (a)");
  const [code, message] = await client.failure("INSERT INTO t VALUES ('commit_unknown')");
  strictEqual(code, 51_210);
  ok(!isRetriedByClients(code));
  match(message, /Lost on the way/);
  deepStrictEqual(await client.failure("INSERT INTO t VALUES ('not_leader')"), [10_250, "not leader"]);
  await close();
});

Deno.test("a partially committed multi-statement request gets a code that clients do not retry (promise 5)", async () => {
  await using wire = await WireNode.start();
  const { client, close } = await losingClient(wire);
  await client.run("CREATE TABLE t (a)");
  const [code, message] = await client.failure(
    "INSERT INTO t VALUES (1); INSERT INTO t VALUES ('not_leader')",
  );
  ok(!isRetriedByClients(code), `${code}`);
  match(message, /after earlier statements in the request were committed/);
  strictEqual((await client.failure("SELECT 1 WHERE 0; INSERT INTO t VALUES ('not_leader')"))[0], 10_250);
  deepStrictEqual(await client.values("SELECT a FROM t"), [[1]]);
  await close();
});
