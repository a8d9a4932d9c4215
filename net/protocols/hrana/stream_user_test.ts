/** Tests that each request on a stream calls procedures as the user of its own token. */
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Principal } from "../../common/principal.ts";
import { PipelineRequest } from "./messages.ts";
import { ReceivedMessages } from "../../server/http/received_messages.ts";
import { HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";
import type { WebSocket } from "../../server/http/websocket.ts";
import { HranaConnection } from "./ws_connection.ts";

const WHO = `me: (_, caller) => "<" + (caller ? caller.user?.id ?? "none" : "unknown") + ">"`;
const CALL = "CALL who.me()";
/** Each step is a token's subject and a statement. An empty subject stands for a token without one. */
const STEPS = [
  ["ann", CALL],
  ["bob", CALL],
  ["ann", "BEGIN IMMEDIATE"],
  ["ann", CALL],
  ["bob", CALL],
  ["", CALL],
  ["bob", "COMMIT"],
] as const;

function signedFor(subject = ""): Principal {
  const user = subject === "" ? null : { subject, claims: "{}" };
  return { id: undefined, role: "client", grants: [{ database: "main", right: "write" }], user };
}

/** @param run sends `STEPS` on one stream and returns the responses */
async function checkUsers(run: (service: HranaService) => Promise<string[]>): Promise<void> {
  const cluster = await NodeCluster.start(2);
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [deployment("who", WHO)] }];
  await cluster.finish(cluster.write(1, "", { statements }));
  const { clock } = cluster.network;
  const services = [1, 2].map((id) => cluster.node(id)).map((node) =>
    new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1))
  );
  for (const service of services) {
    const responses = (await cluster.finish(run(service))).join();
    assert.doesNotMatch(responses, /error/);
    assert.deepEqual(responses.match(/<\w+>/g), ["<ann>", "<bob>", "<ann>", "<bob>", "<none>"]);
  }
  for (const service of services) await cluster.finish(service.close());
  await cluster.close();
}

Deno.test("a request with another user's baton runs as its own user, on a leader and a follower", () =>
  checkUsers(async (service) => {
    const responses: string[] = [];
    for (const [subject, sql] of STEPS) {
      const { baton = null } = JSON.parse(responses.at(-1) ?? "{}");
      const request = PipelineRequest.parse({ baton, requests: [{ type: "execute", stmt: { sql } }] });
      const message = { database: "main", principal: signedFor(subject), kind: "pipeline", request } as const;
      responses.push(
        new TextDecoder().decode(joinJson(await service.handle(message, new AbortController().signal))),
      );
    }
    return responses;
  }));

Deno.test("a pipelined WebSocket request runs as the user of the preceding hello, on a leader and a follower", () =>
  checkUsers((service) => {
    const responses: string[] = [];
    const done = Promise.withResolvers<string[]>();
    const socket = Object.assign(new EventEmitter(), {
      protocol: "hrana3",
      send(message: string | Uint8Array, _options?: object, sent?: () => void) {
        if (typeof message !== "string") responses.push(new TextDecoder().decode(message));
        if (responses.length > STEPS.length) done.resolve(responses);
        sent?.();
      },
      pause() {},
      resume() {},
    });
    const received = new ReceivedMessages(service.memory);
    const admit = (token?: string) => Promise.resolve(signedFor(token));
    new HranaConnection(socket as unknown as WebSocket, received, service, "main", admit);
    const send = (message: object) =>
      socket.emit("message", new TextEncoder().encode(JSON.stringify(message)));
    send({ type: "hello" });
    send({ type: "request", request_id: 0, request: { type: "open_stream", stream_id: 1 } });
    for (const [index, [jwt, sql]] of STEPS.entries()) {
      send({ type: "hello", jwt });
      send({
        type: "request",
        request_id: index + 1,
        request: { type: "execute", stream_id: 1, stmt: { sql } },
      });
    }
    return done.promise;
  }));
