import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { mountRequest } from "../../../tests/support/mounted_file.ts";
import { CLUSTER_HEADER, encodeMessage, MESSAGE_BYTES_MAX, MOUNT_TYPE } from "../../common/mount_messages.ts";
import { connectMounts } from "./mount_connection.ts";
import { RemoteCluster } from "./remote_cluster.ts";
import { RenewedToken } from "./renewed_token.ts";

const WAIT_MS = 60_000;
const MEMBER = `${CLUSTER_HEADER}: one\r\n`;

function response(status: number, headers: string, body: string | Uint8Array = "") {
  const head = `HTTP/1.1 ${status} Status\r\n${headers}content-length: ${body.length}\r\n\r\n`;
  return Buffer.concat([Buffer.from(head), Buffer.from(body)]);
}

const success = (status = 200) =>
  response(
    status,
    `${MEMBER}content-type: ${MOUNT_TYPE}\r\n`,
    Buffer.concat(encodeMessage({ addresses: [] })),
  );
const failure = (code: string, headers = MEMBER, details = {}) =>
  response(400, headers, JSON.stringify({ error: { code, message: code, retry: "never", ...details } }));

/** A server that sends exact bytes. `calls` has the head of each request, except the searches for the leader. */
async function serve(reply: string | Uint8Array) {
  const sockets: Socket[] = [];
  const state = { reply, calls: [] as string[] };
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    socket.on("data", (data) => {
      const isSearch = data.includes("/nodes ");
      if (!isSearch) state.calls.push(data.toString("latin1"));
      socket.write(isSearch ? failure("no_leader") : state.reply);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return Object.assign(state, {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      return new Promise<void>((resolve) => server.close(() => resolve()));
    },
  });
}

function connect(urls: string[], token?: RenewedToken) {
  const cluster = new RemoteCluster(urls, { token });
  return { renew: () => cluster.call("renew", {}, WAIT_MS), [Symbol.dispose]: () => cluster.close() };
}

Deno.test("RemoteCluster: a malformed response and a proxy's temporary error can be retried", async () => {
  const tooLong = MESSAGE_BYTES_MAX + 1;
  const replies: [string | Uint8Array, RegExp][] = [
    ["SSH-2.0\r\n\r\n", /not HTTP/],
    ["HTTP/1.1 200 OK\r\n\r\n", /no valid length/],
    [`HTTP/1.1 200 OK\r\ncontent-length: ${tooLong}\r\n\r\n`, /no valid length/],
    [
      `HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n${tooLong.toString(16)}\r\n${
        "x".repeat(tooLong)
      }\r\n0\r\n\r\n`,
      /exceeds/,
    ],
    ...[408, 429, 503].map((status): [Uint8Array, RegExp] => [response(status, ""), /a proxy returned/]),
    [success(500), /a proxy returned/],
  ];
  for (const [reply, message] of replies) {
    await using node = await serve(reply);
    using cluster = connect([node.url]);
    await rejects(cluster.renew(), { code: "timeout", message });
  }
});

Deno.test("RemoteCluster: the cluster's own errors, and any rejection before the first contact, are final", async () => {
  await using first = await serve(failure("unauthorized", ""));
  await using second = await serve(success());
  using unknown = connect([first.url, second.url]);
  await rejects(unknown.renew(), { code: "unauthorized" });
  using cluster = connect([first.url, second.url]);
  for (const code of ["mount_lost", "database_mounted", "database_mounted"]) {
    first.reply = failure(code);
    await rejects(cluster.renew(), { code });
  }
  strictEqual(second.calls.length, 0);
});

Deno.test("RemoteCluster: reads the token again only after a node rejects it", async () => {
  let reads = 0;
  const read = () => Promise.resolve(`token-with-enough-characters-${++reads}`);
  const token = new RenewedToken({ path: "token", tokens: ["first"] }, read, () => {});
  await using node = await serve(success());
  using cluster = connect([node.url], token);
  await cluster.renew();
  for (const code of ["mount_lost", "unauthorized"]) {
    node.reply = failure(code);
    await rejects(cluster.renew(), { code });
  }
  deepStrictEqual(node.calls.map((head) => /Bearer (\S+)/.exec(head)![1]), [
    "first",
    "first",
    "first",
    token.current,
  ]);
  strictEqual(reads, 1);
});

Deno.test("connectMounts(): a redirect without a valid URL is final", async () => {
  await using node = await serve(failure("database_moved", MEMBER, { location: "not a URL" }));
  const mounts = connectMounts({ urls: [node.url] });
  await rejects(mounts.acquireMount(mountRequest("web1", "main"), WAIT_MS), {
    code: "fleet_refused",
  })
    .finally(mounts.close);
});
