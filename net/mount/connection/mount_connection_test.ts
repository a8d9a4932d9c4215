import { deepStrictEqual, equal, rejects, throws } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { databaseMoved } from "../../../core/base/failures/move_errors.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { TestAuthority } from "../../../tests/support/certificates.ts";
import { appFixture } from "../../../tests/support/http_fixture.ts";
import { until } from "../../../tests/support/waits.ts";
import { mountRequest } from "../../../tests/support/mounted_file.ts";
import { selfSigned } from "../../../tests/support/self_signed.ts";
import { fetchFrom } from "../../embedded/app_fetch.ts";
import { MountRoutes } from "../../protocols/mount/mount_routes.ts";
import { connectMounts } from "./mount_connection.ts";

const WAIT_MS = 60_000;
const OWNER = "1.a:main";
const REQUEST = mountRequest("web1", "main");
const READ = { owner: OWNER, database: "main", version: 1, first: 1, count: 1 };

/** Serves a scripted node through a proxy that sends chunked responses. A lease's owner is the node's name. */
function serve(name: string, methods: Partial<NodeService> = {}, tls?: { cert: string; key: string }) {
  const node = {
    clusterId: "one",
    runsHere: () => false,
    httpAddresses: () => [],
    acquireMount: () => Promise.resolve({ owner: name, leaseMs: 1 }),
    renewMount: () => Promise.resolve(),
    ...methods,
  } as NodeService;
  const proxy = {
    send: fetchFrom(appFixture({ extensions: [new MountRoutes({ nodeFor: () => node })] }).app),
  };
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {}, ...tls }, async (request) => {
    const init = {
      method: "POST",
      headers: Object.fromEntries(request.headers),
      body: await request.bytes(),
    };
    const response = await proxy.send(request.url, init);
    const headers = [...response.headers].filter(([header]) => header !== "content-length");
    return new Response(ReadableStream.from([await response.bytes()]), { status: response.status, headers });
  });
  const address = `127.0.0.1:${server.addr.port}`;
  return {
    node,
    proxy,
    address,
    url: `${tls ? "https" : "http"}://${address}`,
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}

function connect(urls: string[], authority?: string) {
  const mounts = connectMounts({ urls, authority });
  const servedBy = async (): Promise<string> => (await mounts.acquireMount(REQUEST, WAIT_MS)).owner;
  return { ...mounts, servedBy, [Symbol.dispose]: mounts.close };
}

Deno.test("a renewal overtakes a read, and a call ends at its timeout or when the connection is closed", async () => {
  const { promise, resolve } = Promise.withResolvers<Uint8Array>();
  await using node = serve("a", { readMount: () => promise });
  using mounts = connect([node.url]);
  const reading = mounts.readMount(READ, WAIT_MS);
  await mounts.renewMount(OWNER, WAIT_MS);
  await rejects(mounts.readMount(READ, 1), { code: "timeout", message: /no response within 1 ms/ });
  const pages = new Uint8Array(2 ** 20).map((_, at) => at % 251);
  resolve(pages);
  deepStrictEqual(await reading, pages);
  await rejects(mounts.readMount({ ...READ, first: -1 }, WAIT_MS), /first is missing or invalid/);
  const interrupted = mounts.servedBy();
  mounts.close();
  await rejects(interrupted, /closed/);
  await rejects(mounts.servedBy(), { code: "cancelled" });
});

Deno.test("a waiting standby finds the leader, and returns to the other node after a failure", async () => {
  await using leader = serve("leader", { runsHere: () => true });
  await using follower = serve("follower", {
    httpAddresses: () => [leader.address],
    acquireMount: () => Promise.reject(new NodeError("database_mounted", "taken")),
  });
  using mounts = connect([follower.url]);
  await until(async () => await mounts.servedBy().catch(() => "") === "leader", "the leader");
  leader.proxy.send = () => Promise.resolve(new Response("Bad Gateway", { status: 502 }));
  await rejects(mounts.servedBy(), { code: "timeout", message: /status 502/ });
  await rejects(mounts.servedBy(), { code: "database_mounted" });
});

Deno.test("a call to an unresponsive node fails as soon as another node leads", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  await using lost = serve("lost");
  await using leader = serve("leader", { runsHere: () => true });
  lost.proxy.send = () => promise.then(() => new Response());
  using mounts = connect([lost.url, leader.url]);
  const waiting = rejects(mounts.readMount(READ, WAIT_MS), { retry: "safe", message: /was closed/ });
  await rejects(mounts.renewMount(OWNER, 1), /no response/);
  await mounts.renewMount(OWNER, WAIT_MS);
  await waiting.finally(resolve);
});

Deno.test("another cluster's node serves no call, and is a final error only if no other node is left", async () => {
  await using own = serve("own", { renewMount: () => Promise.reject(new NodeError("no_leader", "wait")) });
  await using other = serve("other", { clusterId: "two" });
  using mounts = connect([own.url, other.url]);
  await rejects(mounts.renewMount(OWNER, WAIT_MS), { code: "no_leader" });
  await rejects(mounts.servedBy(), { code: "timeout", message: /another cluster/ });
  equal(await mounts.servedBy(), "own");
  Object.assign(own.node, { clusterId: "three" });
  await rejects(mounts.servedBy(), { code: "wrong_cluster" });
});

Deno.test("a fleet's redirect is followed, unless it would turn off TLS", async () => {
  await using target = serve("target", { clusterId: "two" });
  const moved = {
    acquireMount: () => Promise.reject(databaseMoved("main", { name: "b", urls: [target.url] })),
  };
  await using source = serve("source", moved);
  using mounts = connect([source.url]);
  await rejects(mounts.servedBy(), { code: "database_moved", retry: "safe" });
  equal(await mounts.servedBy(), "target");
  const tls = await selfSigned();
  await using secure = serve("secure", moved, tls);
  using encrypted = connect([secure.url], tls.cert);
  await rejects(encrypted.servedBy(), { code: "fleet_refused" });
});

Deno.test("an untrusted certificate, an unknown route, another program and an invalid token are final errors", async () => {
  using authority = await TestAuthority.create();
  const { certificate, key } = await authority.sign("node");
  await using node = serve(
    "a",
    {},
    { cert: Deno.readTextFileSync(certificate), key: Deno.readTextFileSync(key) },
  );
  const misnamed = await selfSigned("127.0.0.2");
  await using other = serve("b", {}, misnamed);
  for (const [url, ca] of [[node.url, undefined], [other.url, misnamed.cert], [other.url, authority.text]]) {
    using untrusting = connect([url!], ca);
    await rejects(untrusting.servedBy(), { retry: "never", message: /--tls-ca/ });
  }
  using mounts = connect([node.url], authority.text);
  equal(await mounts.servedBy(), "a");
  node.proxy.send = fetchFrom(appFixture().app);
  await rejects(mounts.servedBy(), { retry: "never", message: /There is no \// });
  node.proxy.send = () => Promise.resolve(new Response("<html>"));
  await rejects(mounts.servedBy(), { retry: "never", message: /check the URL/ });
  throws(() => connectMounts({ urls: [node.url], token: "two\nlines" }), { code: "unauthorized" });
});

Deno.test("a slow leader's errors are timeouts", async () => {
  for (const code of ["statement_timeout", "engine_failed"] as const) {
    const error = new NodeError(code, "too slow");
    await using node = serve("a", { acquireMount: () => Promise.reject(error) });
    using mounts = connect([node.url]);
    await rejects(mounts.servedBy(), { code: "timeout", message: /too slow/ });
  }
});
