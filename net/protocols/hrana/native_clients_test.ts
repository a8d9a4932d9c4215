import { doesNotMatch, match } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { request } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { RequestConnection } from "../../server/http/http_message.ts";
import { PipelineRequest } from "./messages.ts";
import { HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";

const OFF = "PRAGMA foreign_keys = off";
const ON = "PRAGMA foreign_keys = on";
const REFILL = ["INSERT OR IGNORE INTO parent VALUES (1)", "REPLACE INTO child VALUES (1)"];
const DELETE = "DELETE FROM parent";
const RESULT = "SELECT iif(count(*), 'kept', 'cascaded') AS result FROM child";
const REJECTED = /would change rows of child.*kept/;

Deno.test("a native client's PRAGMA foreign_keys outlives its stream, or cascades fail", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.execute("CREATE TABLE parent (id INTEGER PRIMARY KEY)");
  await cluster.execute("CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES parent ON DELETE CASCADE)");
  const { clock: real } = cluster.network;
  let skippedMs = 0;
  const clock = {
    nowMs: () => real.nowMs() + skippedMs,
    wallMs: () => real.wallMs(),
    after: real.after.bind(real),
  };
  const services = [1, 2].map((id) =>
    new HranaService(cluster.node(id), openAccess(cluster.node(id), real), true, clock, new SeededRandom(id))
  );
  for (const service of services) {
    /** Returns a function that sends statements as the native client does, and returns all responses. */
    const connect = (connection: () => RequestConnection, more = {}) => {
      const headers = { "x-libsql-client-version": "libsql-remote-0.9.30", ...more };
      let baton: string | null = null;
      const send = async (...requests: object[]): Promise<string> => {
        const http = { ...request({ headers }), connection: connection() };
        const message = {
          database: "main",
          kind: "pipeline",
          request: PipelineRequest.parse({ baton, requests }),
        } as const;
        const text = new TextDecoder().decode(
          joinJson(await cluster.finish(service.handle(message, http.signal, http))),
        );
        baton = JSON.parse(text).baton;
        return text;
      };
      return async (...statements: string[]): Promise<string> => {
        let [responses, isInside] = ["", false];
        for (const sql of statements) {
          isInside = sql === "BEGIN" || (isInside && sql !== "COMMIT");
          await send({ type: "describe", sql });
          responses += await send({ type: "execute", stmt: { sql } }, ...isInside ? [] : [{ type: "close" }]);
        }
        return responses;
      };
    };
    const direct = (connection: RequestConnection = {}, more = {}) => connect(() => connection, more);

    const connection: RequestConnection = {};
    const replica = direct(connection);
    for (const deletion of [[DELETE], ["BEGIN", ON, DELETE, "COMMIT"]]) {
      doesNotMatch(await replica(...REFILL, OFF, ...deletion, RESULT), /error|cascaded/);
    }
    match(await direct()(...REFILL, DELETE, RESULT), /cascaded/);
    match(await replica(...REFILL, ON, DELETE, RESULT, OFF), /cascaded/);
    connection.onClose?.(true);
    match(await direct()(...REFILL, DELETE, RESULT), REJECTED);
    skippedMs += LIMITS.hranaLostSettingMsMax;
    match(await direct()(DELETE, RESULT), /cascaded/);

    for (const proxied of [connect(() => ({})), direct(undefined, { via: "1.1 proxy" })]) {
      match(await proxied(OFF, ...REFILL, DELETE, RESULT), REJECTED);
      match(await proxied("BEGIN", "DROP TABLE parent", "COMMIT", RESULT), REJECTED);
      doesNotMatch(await proxied("BEGIN", OFF, DELETE, "COMMIT", RESULT), /error|cascaded/);
      match(await proxied(ON, ...REFILL, DELETE, RESULT), /cascaded/);
    }
    const other = direct(undefined, { "x-libsql-client-version": "libsql-remote-go-1" });
    match(await other(OFF, ...REFILL, DELETE, RESULT), /cascaded/);
  }
  for (const service of services) await cluster.finish(service.close());
  await cluster.close();
});
