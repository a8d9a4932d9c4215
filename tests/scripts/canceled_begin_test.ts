/** The statements that a client queued behind a canceled BEGIN must not commit one by one. */
import { deepStrictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { WireNode } from "../dqlite/wire_node.ts";
import { tupleOf } from "../dqlite/client_codec.ts";
import { packet, PacketClient } from "../mysql/packet_client.ts";
import { ScriptNode } from "./script_node.ts";

const QUEUED = ["BEGIN IMMEDIATE", "DELETE FROM t", "ROLLBACK"];

/** Each function sends the statements together, and returns a function that waits for the next response. */
const PROTOCOLS: Readonly<
  Record<string, (node: ScriptNode) => Promise<[() => Promise<unknown>, () => void]>>
> = {
  async dqlite(node) {
    const client = await node.wire.open("main");
    await client.send(
      ...QUEUED.map((
        sql,
      ) => ({ kind: "exec_sql", schema: 0, databaseId: 0, sql, parameters: tupleOf([]) } as const)),
    );
    return [() => client.frame(), () => client.close()];
  },
  async MySQL(node) {
    const client = await PacketClient.connect(node.mysql.port);
    await client.logIn("root");
    for (const sql of QUEUED) {
      await client.send(packet(Uint8Array.of(Command.query, ...new TextEncoder().encode(sql)), 0));
    }
    return [() => client.next(), () => client.close()];
  },
};

for (const [protocol, send] of Object.entries(PROTOCOLS)) {
  Deno.test(`${protocol}: the connection closes if requests are queued behind a canceled BEGIN`, async () => {
    await using node = new ScriptNode(await WireNode.start());
    const { node: service } = node.wire;
    await node.db.execute("CREATE TABLE t AS SELECT 1 AS a");
    const holder = await service.beginTransaction("main", { access: "write", timeoutMs: 5_000 });
    const [nextResponse, close] = await send(node);
    let waiting;
    while (waiting === undefined) {
      await setImmediate();
      waiting = (await service.activity("main")).activities.find(({ state }) => state === "waits_for_writer");
    }
    // A round trip gives the node time to read the queued requests.
    await node.db.query("SELECT 1");
    await service.cancel("main", waiting.id);
    await nextResponse();
    await holder.rollback();
    deepStrictEqual(await nextResponse(), undefined);
    close();
    deepStrictEqual((await node.db.query("SELECT a FROM t")).rows, [{ a: 1 }]);
  });
}
