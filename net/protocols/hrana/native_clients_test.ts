import { doesNotMatch, match } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import { request } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ADMIN } from "../../common/principal.ts";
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
const RECREATE = ["CREATE TABLE parent (id INTEGER PRIMARY KEY)", "INSERT INTO parent VALUES (1)"];
const DROP = ["BEGIN", "DROP TABLE parent", "COMMIT", ...RECREATE];
const LONE_DROP = ["DROP TABLE parent", ...RECREATE];
const FAILED_OR_CASCADED = /error|cascaded/;
const PROXY = { via: "1.1 proxy" };

/** Node 1 is the leader. */
async function start() {
  const cluster = await NodeCluster.start(2);
  await cluster.execute("CREATE TABLE parent (id INTEGER PRIMARY KEY)");
  await cluster.execute("CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES parent ON DELETE CASCADE)");
  const { clock: real } = cluster.network;
  let skippedMs = 0;
  const clock = {
    nowMs: () => real.nowMs() + skippedMs,
    wallMs: () => real.wallMs() + skippedMs,
    after: real.after.bind(real),
  };
  const random = new SeededRandom(1);
  const services = new Map<number, HranaService>();
  const restart = (): void => {
    for (const { id, node } of cluster.members) {
      services.set(id, new HranaService(node, openAccess(node, real), true, clock, random));
    }
  };
  /** Returns a function that sends statements as the native client does, and returns all responses. */
  const connect = (id: number, connection: () => RequestConnection, more = {}, principal = ADMIN) => {
    const headers = { "x-libsql-client-version": "libsql-remote-0.9.30", ...more };
    let baton: string | null = null;
    const send = async (...requests: object[]): Promise<string> => {
      const http = { ...request({ headers }), connection: connection() };
      const message = {
        database: "main",
        principal,
        kind: "pipeline",
        request: PipelineRequest.parse({ baton, requests }),
      } as const;
      const response = await cluster.finish(services.get(id)!.handle(message, http.signal, http));
      const text = new TextDecoder().decode(joinJson(response));
      baton = JSON.parse(text).baton;
      return text;
    };
    return async (...statements: string[]): Promise<string> => {
      let [responses, isInside] = ["", false];
      for (const sql of statements) {
        isInside = sql === "BEGIN" || (isInside && sql !== "COMMIT" && sql !== "ROLLBACK");
        await send({ type: "describe", sql });
        responses += await send({ type: "execute", stmt: { sql } }, ...isInside ? [] : [{ type: "close" }]);
      }
      return responses;
    };
  };
  restart();
  return {
    cluster,
    restart,
    connect,
    direct: (id: number, connection: RequestConnection = {}, more = {}) =>
      connect(id, () => connection, more),
    skipAnHour: () => skippedMs += LIMITS.hranaLostSettingMsMax,
  };
}

Deno.test("a native client's PRAGMA foreign_keys outlives its stream, or cascades fail", async () => {
  const { cluster, connect, direct } = await start();
  for (const id of [1, 2]) {
    const connection: RequestConnection = {};
    const replica = direct(id, connection);
    for (const deletion of [[DELETE], ["BEGIN", ON, DELETE, "COMMIT"]]) {
      doesNotMatch(await replica(...REFILL, OFF, ...deletion, RESULT), FAILED_OR_CASCADED);
    }
    for (const other of [1, 2]) match(await direct(other)(...REFILL, DELETE, RESULT), /cascaded/);
    match(await replica(...REFILL, ON, DELETE, RESULT, OFF), /cascaded/);
    connection.onClose?.(true);
    match(await direct(id)(...REFILL, DELETE, RESULT, ON), REJECTED);

    for (const proxied of [connect(id, () => ({})), direct(id, {}, PROXY)]) {
      match(await proxied(OFF, ...REFILL, DELETE, RESULT), REJECTED);
      doesNotMatch(await proxied(...DROP, RESULT), FAILED_OR_CASCADED);
      doesNotMatch(await proxied("BEGIN", OFF, DELETE, "COMMIT", RESULT), FAILED_OR_CASCADED);
      match(await proxied(ON, ...REFILL, DELETE, RESULT), /cascaded/);
    }
    const other = direct(id, {}, { "x-libsql-client-version": "another-client-1" });
    match(await other(OFF, ...REFILL, DELETE, RESULT, ON), /cascaded/);
  }
  await cluster.close();
});

Deno.test("a lost setting guards all nodes across restarts, time and other replicas' migrations", async () => {
  const { cluster, direct, restart, skipAnHour } = await start();
  await direct(2)(...REFILL, OFF, OFF);
  for (const event of [restart, skipAnHour]) {
    event();
    for (const headers of [{}, PROXY]) await direct(1, {}, headers)(OFF, ON);
    for (const id of [1, 2]) match(await direct(id)(DELETE, RESULT), REJECTED);
  }
  await direct(1)(ON);
  match(await direct(2)(DELETE, RESULT), /cascaded/);
  await cluster.close();
});

Deno.test("a lost setting also guards a transaction that replaces a lost one", async () => {
  const { cluster, direct, restart } = await start();
  const proxied = direct(1, {}, PROXY);
  await proxied(...REFILL, OFF, "BEGIN");
  restart();
  match(await proxied("BEGIN", DELETE, "COMMIT", RESULT), REJECTED);
  await cluster.close();
});

Deno.test("behind an undetected proxy, DROP TABLE does not cascade", async () => {
  const { cluster, direct } = await start();
  const connection: RequestConnection = {};
  await direct(2, connection)(...REFILL, OFF);
  doesNotMatch(await direct(2)(...DROP, RESULT), FAILED_OR_CASCADED);
  connection.onClose?.(false);
  doesNotMatch(await direct(1)(...LONE_DROP, RESULT), FAILED_OR_CASCADED);
  match(await direct(1)(DELETE, RESULT, ON), /cascaded/);
  match(await direct(1)(...REFILL, ...DROP, RESULT), /cascaded/);
  await cluster.close();
});

Deno.test("Python keeps its setting, and a lost one affects only its DROP statements", async () => {
  const { cluster, direct, skipAnHour } = await start();
  const python = { "x-libsql-client-version": "libsql-remote-libsql-python-rpc-0.1.11" };
  doesNotMatch(await direct(2, {}, python)(...REFILL, OFF, DELETE, RESULT), FAILED_OR_CASCADED);
  const proxied = direct(2, {}, { ...python, ...PROXY });
  doesNotMatch(await proxied(...REFILL, OFF, ...DROP, RESULT), FAILED_OR_CASCADED);
  doesNotMatch(await proxied(...LONE_DROP, RESULT), FAILED_OR_CASCADED);
  for (const headers of [python, {}]) {
    match(await direct(1, {}, headers)(...REFILL, DELETE, RESULT), /cascaded/);
  }
  match(await proxied(...REFILL, "BEGIN", "DROP INDEX IF EXISTS i", DELETE, "COMMIT", RESULT), /cascaded/);
  skipAnHour();
  match(await proxied(...REFILL, ...DROP, RESULT), /cascaded/);
  await cluster.close();
});

Deno.test("Go's setting never reaches another session, and DROP does not cascade until ON", async () => {
  const { cluster, direct } = await start();
  const go = direct(2, {}, { "x-libsql-client-version": "libsql-remote-go-1" });
  doesNotMatch(await go(...REFILL, OFF, ...DROP, RESULT), FAILED_OR_CASCADED);
  match(await go("INSERT INTO child VALUES (2)"), /FOREIGN KEY constraint failed/);
  match(await go(DELETE, RESULT), /cascaded/);
  match(await go(...REFILL, ON, ...DROP, RESULT), /cascaded/);
  await cluster.close();
});

Deno.test("all drivers share the record of a lost OFF, which affects only DROP TABLE", async () => {
  const { cluster, direct, restart, skipAnHour } = await start();
  const versions = [
    "",
    "libsql-remote-go-1",
    "libsql-remote-libsql-python-rpc-0.1.11",
    "libsql-remote-0.9.30",
  ];
  const client = (id: number, version: string) =>
    direct(id, {}, { "x-libsql-client-version": version, ...PROXY });
  for (const sender of versions.slice(0, -1)) {
    for (const other of versions) {
      await client(2, sender)(...REFILL, OFF);
      restart();
      doesNotMatch(await client(1, other)(...LONE_DROP, RESULT), FAILED_OR_CASCADED, `${sender}, ${other}`);
      match(await client(2, other)(DELETE, RESULT), /cascaded/);
      match(await client(2, other)(...REFILL, ON, ...LONE_DROP, RESULT), /cascaded/);
    }
  }
  await client(2, "")(...REFILL, OFF);
  skipAnHour();
  match(await client(2, "")(...LONE_DROP, RESULT), /cascaded/);
  doesNotMatch(await client(2, "")(...REFILL, OFF, "DROP TABLE parent", "DROP TABLE child"), /error/);
  await cluster.close();
});

Deno.test("a Go client that only reads can send OFF while writes fail", async () => {
  const { cluster, connect } = await start();
  cluster.node(1).write = () => Promise.reject(new Error("The disk is full"));
  const reader = { id: undefined, role: "client", grants: [{ database: "main", right: "read" }] } as const;
  const go = connect(1, () => ({}), { "x-libsql-client-version": "libsql-remote-go-1" }, reader);
  doesNotMatch(await go(OFF, RESULT), /error/);
  await cluster.close();
});

Deno.test("a DROP does not end the guard of an OFF inside its transaction", async () => {
  const { cluster, direct } = await start();
  for (const version of ["0.9.30", "go-1", "libsql-python-rpc-0.1.11", "other"]) {
    const client = direct(2, {}, { "x-libsql-client-version": `libsql-remote-${version}`, ...PROXY });
    for (const earlier of [ON, OFF]) {
      for (const deletion of [DELETE, "DROP TABLE parent"]) {
        const statements = ["BEGIN", OFF, "DROP INDEX IF EXISTS i", deletion, deletion, RESULT, "ROLLBACK"];
        match(await client(...REFILL, earlier, ...statements), /kept/, `${version}: ${earlier}; ${deletion}`);
      }
    }
  }
  await cluster.close();
});

Deno.test("v1/foreign_key_switches.sql: a stored switch stays in effect", async () => {
  const { cluster, direct } = await start();
  await cluster.finish(cluster.node(1).createDatabase("_walraft", false, 10_000));
  const script = await Deno.readTextFile(
    new URL("../../../tests/formats/v1/foreign_key_switches.sql", import.meta.url),
  );
  const statements = script.trim().split("\n").map((sql) => ({ sql, parameters: [] }));
  await cluster.finish(
    cluster.node(1).write({ ...AS_ROWS, database: "_walraft", kind: "batch", statements, timeoutMs: 10_000 }),
  );
  match(await direct(1)(...REFILL, DELETE, RESULT), REJECTED);
  await cluster.close();
});
