/** Tests that a follower gives each libSQL driver exact values, whichever release the leader runs. */
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { WebSocket } from "ws";
import { LAST_RELEASE } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM } from "./process_cluster.ts";
import { lead, startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

const TOKEN = "the-first-admin";
const VERSION = "x-libsql-client-version";
const BLOBS = "SELECT x'ff', x'fffe', x'fffefd', '/w=='";
const UNPADDED = ["/w", "//4", "//79", "/w=="];
const PADDED = ["/w==", "//4=", "//79", "/w=="];

type Headers = Readonly<Record<string, string>>;

const execute = (sql: string, more = {}) => ({ type: "execute", stmt: { sql, ...more } });
const valuesIn = (json: string): string[] =>
  [...json.matchAll(/"(?:base64|value)":"(.*?)"/g)].map(([, v]) => v!);

/** JSON.stringify cannot write a negative zero. */
const toJson = (value: object): string => JSON.stringify(value).replace('"MINUS ZERO"', "-0.0");

async function post(node: NodeProcess, path: string, body: object, headers: Headers, token = TOKEN) {
  const response = await fetch(`${node.url}/v1/databases/main/${path}`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json", ...headers },
    body: toJson(body),
  });
  return await response.text();
}

/** Returns the response to the last request. */
async function overSocket(
  node: NodeProcess,
  protocol: string,
  agent: string,
  requests: object[],
  jwt = TOKEN,
) {
  const socket = new WebSocket(node.url.replace("http", "ws"), protocol, {
    headers: { "user-agent": agent },
  });
  await once(socket, "open");
  const messages = [{ type: "open_stream" }, ...requests]
    .map((request, id) => ({ type: "request", request_id: id, request: { ...request, stream_id: 1 } }));
  let last = "";
  for (const message of [{ type: "hello", jwt }, ...messages]) {
    socket.send(toJson(message));
    last = `${(await once(socket, "message"))[0]}`;
  }
  socket.close();
  await once(socket, "close");
  return last;
}

/** @param first a statement that decides on which node the stream runs */
async function checkBlobs(node: NodeProcess, first: string, token: string): Promise<void> {
  const requests = [execute(first), execute(BLOBS)];
  const batch = { steps: requests.map(({ stmt }) => ({ stmt })) };
  for (
    const name of ["libsql-remote-go-0", "libsql-remote-0.9.30", "libsql-remote-libsql-python-1", "other", ""]
  ) {
    const [headers, expected] = name === "" ? [{}, PADDED] : [{ [VERSION]: name }, UNPADDED];
    const pipeline = { requests: [...requests, { type: "close" }] };
    deepEqual(valuesIn(await post(node, "v2/pipeline", pipeline, headers, token)), expected, name);
    deepEqual(valuesIn(await post(node, "v1/batch", { batch }, headers, token)), expected, name);
    deepEqual(valuesIn(await post(node, "v3/cursor", { batch }, headers, token)), expected, name);
  }
  deepEqual(valuesIn(await overSocket(node, "hrana1", "Go-http-client/1.1", requests, token)), UNPADDED);
  deepEqual(valuesIn(await overSocket(node, "hrana2", "Go-http-client/1.1", requests, token)), PADDED);
  deepEqual(valuesIn(await overSocket(node, "hrana1", "node", requests, token)), PADDED);
}

async function checkFloats(node: NodeProcess): Promise<void> {
  const insert = execute("INSERT INTO t VALUES (?) RETURNING a, 1e999", {
    args: [{ type: "float", value: "MINUS ZERO" }],
  });
  const exact = /"value":-0.0\},\{"type":"float","value":1e999\}/;
  match(await post(node, "v2/pipeline", { requests: [insert, { type: "close" }] }, {}), exact);
  match(await overSocket(node, "hrana3", "node", [insert]), exact);
}

async function checkUnwantedRows(node: NodeProcess): Promise<void> {
  const steps = [{ stmt: { sql: "INSERT INTO t VALUES ('row') RETURNING a", want_rows: false } }];
  const pipeline = { requests: [{ type: "batch", batch: { steps } }, { type: "close" }] };
  const rowsFor = async (headers: Headers) =>
    valuesIn(await post(node, "v3/pipeline", pipeline, headers)).length;
  equal(await rowsFor({ [VERSION]: "libsql-remote-0.9.30" }), 1);
  equal(await rowsFor({ [VERSION]: "libsql-remote-go-0" }), 0);
  equal(await rowsFor({}), 0);
}

testUpgrades(
  "libSQL drivers get exact values at an upgraded follower",
  [LAST_RELEASE],
  [...UPGRADE_FLAGS, "--token", TOKEN],
  async (cluster, release) => {
    const [older, follower, newer] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await startAll(cluster, release.program);
    await older.execute("CREATE TABLE t (a)");
    const grants = [{ database: "main", right: "read" }];
    const { body: { token: reader } } = await older.request("POST", "/v1/tokens", { grants });
    for (const node of [follower, newer]) {
      await node.stop();
      node.program = PRESENT_PROGRAM;
      node.start();
      await cluster.ready();
    }
    for (const leader of [older, newer]) {
      await lead(leader);
      await checkBlobs(follower, "DELETE FROM t", TOKEN);
      await checkBlobs(follower, "SELECT NULL", reader);
      await checkFloats(follower);
      await checkUnwantedRows(follower);
    }
    match(await overSocket(follower, "hrana3", "node", [execute("DELETE FROM missing")]), /"SQLITE_UNKNOWN"/);
  },
);
