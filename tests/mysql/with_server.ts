import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { SystemClock } from "../../core/host/system_clock.ts";
import type { EngineName } from "../../core/sql/engine.ts";
import { MysqlServer, type MysqlServerOptions } from "../../net/protocols/mysql/server.ts";
import { listen } from "../../net/common/tcp/listen.ts";
import { type InlineOptions, WireNode } from "../dqlite/wire_node.ts";
import { openAccess } from "../support/open_access.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { PacketClient } from "./packet_client.ts";

/** Runs a MySQL server on a single node, and fails if the server logs an event that `use` leaves in `events`. */
export async function withServer(
  token: string | undefined,
  use: (
    port: number,
    access: ReturnType<typeof openAccess>,
    events: unknown[],
    node: WireNode["node"],
  ) => Promise<void>,
  connectionCountMax = 100,
  engine: EngineName = "sqlite-wasm",
  { inline, ...options }: Pick<MysqlServerOptions, "mysqlSnapshotIsolation" | "memory"> & {
    inline?: InlineOptions;
  } = {},
): Promise<void> {
  await using wire = await WireNode.start({}, engine, inline);
  const events: unknown[] = [];
  const clock = new SystemClock();
  const access = openAccess(wire.node, clock, token);
  const server = new MysqlServer({
    ...options,
    listener: listen("127.0.0.1", 0, "--listen"),
    node: wire.node,
    access,
    clock,
    random: new SeededRandom(2),
    limits: { connectionCountMax },
    events: { event: (name, facts) => void events.push([name, facts]) },
  });
  await use(server.port, access, events, wire.node);
  await server.stop(1_000);
  deepStrictEqual(events, []);
}

/** Connects one client to a server that requires no token. */
export async function withClient(
  use: (client: PacketClient, port: number) => Promise<void>,
  engine?: EngineName,
  inline: InlineOptions = {},
): Promise<void> {
  await withServer(
    undefined,
    async (port) => {
      const client = await PacketClient.connect(port);
      strictEqual(await client.logIn("anyone"), 0);
      await use(client, port);
      client.close();
    },
    undefined,
    engine,
    { inline },
  );
}
