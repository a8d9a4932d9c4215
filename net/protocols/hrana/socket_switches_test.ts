/** `@libsql/client` closes a stream after each call on a WebSocket, and continues without waiting for that. */
import { deepStrictEqual, doesNotMatch } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { sleep } from "../../../core/base/async/sleep.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ADMIN } from "../../common/principal.ts";
import { ReceivedMessages } from "../../server/http/received_messages.ts";
import type { WebSocket } from "../../server/http/websocket.ts";
import { HranaService } from "./service.ts";
import { HranaConnection } from "./ws_connection.ts";

const OFF = "PRAGMA foreign_keys = OFF";
const DROP = "DROP TABLE parent";

/** Returns a function that runs statements on a new stream. */
function connectTo(service: HranaService): (...statements: string[]) => Promise<void> {
  const waiting = new Map<number, (response: string) => void>();
  const socket = Object.assign(new EventEmitter(), {
    protocol: "hrana3",
    send(message: string | Uint8Array, _options?: object, done?: () => void) {
      const text = typeof message === "string" ? message : new TextDecoder().decode(message);
      waiting.get(JSON.parse(text).request_id)?.(text);
      done?.();
    },
    pause() {},
    resume() {},
  });
  const received = new ReceivedMessages(service.memory);
  new HranaConnection(
    socket as unknown as WebSocket,
    received,
    service,
    "main",
    () => Promise.resolve(ADMIN),
  );
  const send = (message: object) => socket.emit("message", new TextEncoder().encode(JSON.stringify(message)));
  const ask = (request: object): Promise<string> =>
    new Promise((resolve) => {
      waiting.set(waiting.size, resolve);
      send({ type: "request", request_id: waiting.size - 1, request });
    });
  send({ type: "hello" });
  return async (...statements) => {
    const stream = { stream_id: waiting.size };
    void ask({ type: "open_stream", ...stream });
    const responses = statements.map((sql) => ask({ type: "execute", ...stream, stmt: { sql } }));
    void ask({ type: "close_stream", ...stream });
    doesNotMatch((await Promise.all(responses)).join(), /response_error/);
  };
}

type Migration = (connect: () => ReturnType<typeof connectTo>) => Promise<void>;

const MIGRATIONS: Record<string, Migration> = {
  async "after another call"(connect) {
    const run = connect();
    for (const sql of [OFF, "CREATE TABLE next (id)", DROP]) await run(sql);
  },
  async "in a transaction"(connect) {
    const run = connect();
    await run(OFF);
    await run("BEGIN IMMEDIATE", DROP, "COMMIT");
  },
  async "on the client's next socket"(connect) {
    await connect()(OFF);
    await connect()(DROP);
  },
};

for (const [where, migrate] of Object.entries(MIGRATIONS)) {
  Deno.test(`a DROP ${where} waits until a lost OFF is recorded`, async () => {
    for (const throughLeader of [true, false]) {
      const cluster = await NodeCluster.start(2);
      const { clock } = cluster.network;
      for (
        const sql of [
          "CREATE TABLE parent (id INTEGER PRIMARY KEY)",
          "CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE)",
          "INSERT INTO parent VALUES (1)",
          "INSERT INTO child VALUES (1)",
        ]
      ) await cluster.finish(cluster.write(1, sql));
      const services = cluster.members.map(({ node }) => {
        // Recording begins with this call.
        const createDatabase = node.createDatabase.bind(node);
        node.createDatabase = (...given) => sleep(clock, 1_000).then(() => createDatabase(...given));
        return new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
      });
      const service = services[cluster.node(1).leads() === throughLeader ? 0 : 1]!;
      await cluster.finish(migrate(() => connectTo(service)));
      deepStrictEqual(await cluster.rows(1, "SELECT id FROM child"), [[1]]);
      for (const each of services) await cluster.finish(each.close());
      await cluster.close();
    }
  });
}
