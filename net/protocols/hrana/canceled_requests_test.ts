import { deepStrictEqual, rejects } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { setImmediate } from "node:timers/promises";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { ADMIN } from "../../common/principal.ts";
import { ReceivedMessages } from "../../server/http/received_messages.ts";
import type { WebSocket } from "../../server/http/websocket.ts";
import { PipelineRequest } from "./messages.ts";
import type { HranaService } from "./service.ts";
import { HranaConnection } from "./ws_connection.ts";

const STATEMENTS = ["BEGIN IMMEDIATE", "DELETE FROM t", "ROLLBACK"].map((sql) => ({ stmt: { sql } }));
const EXECUTES = STATEMENTS.map((step) => ({ type: "execute", ...step }));
const BATCH = { steps: STATEMENTS };

interface Sent {
  disconnect(): void;
  isDone(): boolean;
}

function post(service: HranaService, requests: readonly object[]): Sent {
  const client = new AbortController();
  const request = PipelineRequest.parse({ requests });
  let isDone = false;
  void service.handle({ database: "main", kind: "pipeline", request }, client.signal).then(() =>
    isDone = true
  );
  return { disconnect: () => client.abort(), isDone: () => isDone };
}

function overSocket(service: HranaService, requests: readonly object[]): Sent {
  let responseCount = 0;
  const socket = Object.assign(new EventEmitter(), {
    protocol: "hrana3",
    send: (_message: unknown, _options?: object, done?: () => void) => {
      responseCount++;
      done?.();
    },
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
  const messages = [
    { type: "hello" },
    ...[{ type: "open_stream" }, ...requests].map((request, id) => (
      { type: "request", request_id: id, request: { ...request, stream_id: 1 } }
    )),
  ];
  for (const message of messages) socket.emit("message", new TextEncoder().encode(JSON.stringify(message)));
  let isClosed = false;
  return {
    disconnect: () => isClosed = socket.emit("close"),
    isDone: () => isClosed || responseCount === messages.length,
  };
}

const FORMS: Readonly<Record<string, (service: HranaService) => Sent>> = {
  "a pipeline": (service) => post(service, EXECUTES),
  "a batch": (service) => post(service, [{ type: "batch", batch: BATCH }]),
  "a sequence": (service) =>
    post(service, [{ type: "sequence", sql: "BEGIN IMMEDIATE" }, ...EXECUTES.slice(1)]),
  "a WebSocket's requests": (service) => overSocket(service, EXECUTES),
  "a WebSocket's cursors": (service) =>
    overSocket(
      service,
      STATEMENTS.map((step, id) => ({ type: "open_cursor", cursor_id: id, batch: { steps: [step] } })),
    ),
};

for (const [form, send] of Object.entries(FORMS)) {
  Deno.test(`a canceled BEGIN stops the rest of ${form}`, () =>
    ClientCluster.with(2, "CREATE TABLE t AS SELECT 1 AS a", async (fixture) => {
      const { cluster, db, runtime } = fixture;
      const leader = cluster.node(1);
      const pause = () => runtime.sleep(100, new AbortController().signal).then(() => setImmediate());
      for (const id of [1, 2]) {
        for (const cause of ["disconnect", "cancel"]) {
          const holder = await leader.beginTransaction("main", { access: "write", timeoutMs: 5_000 });
          const sent = send(fixture.serve(cluster.member(id)));
          let waiting;
          while (waiting === undefined) {
            await pause();
            waiting = (await leader.activity("main")).activities.find(({ state }) =>
              state === "waits_for_writer"
            );
          }
          if (cause === "cancel") await leader.cancel("main", waiting.id);
          else sent.disconnect();
          await pause();
          await holder.rollback();
          do await pause(); while (!sent.isDone());
          // This write is queued behind any DELETE that started.
          deepStrictEqual([id, cause, (await db.execute("UPDATE t SET a = 1")).changes], [id, cause, 1]);
        }
      }
    }));
}

Deno.test("a transaction that its client closed during its first request returns no baton, and changes nothing", () =>
  ClientCluster.with(1, "CREATE TABLE t AS SELECT 1 AS a", async (fixture) => {
    const { cluster, db, runtime } = fixture;
    const service = fixture.serve(cluster.member(1));
    const { signal } = new AbortController();
    const send = async (requests: readonly object[]) => {
      const request = PipelineRequest.parse({ transaction_key: "key", requests });
      return await service.handle({ database: "main", kind: "pipeline", request }, signal);
    };
    const holder = await cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 });
    const abandoned = rejects(send(EXECUTES.slice(0, 2)), { code: "bad_request", message: /it was closed/ });
    await runtime.sleep(100, signal);
    await send([{ type: "close" }]);
    await holder.rollback();
    await abandoned;
    deepStrictEqual((await db.execute("UPDATE t SET a = 1", [], { timeoutMs: 1_000 })).changes, 1);
  }));
