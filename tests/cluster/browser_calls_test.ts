/**
 * Tests the authenticated, cross-node requests that the console makes. The browser tests are in
 * `tests/clients`.
 */
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

const FIRST = "the-first-admin";

Deno.test("every node accepts requests from other nodes' consoles and enforces token permissions", async (test) => {
  await using cluster = await ProcessCluster.start(3, ["--token", FIRST]);
  const urls = cluster.nodes.map(({ url }) => url);
  const admin = connect(urls, { token: FIRST });
  for (const name of ["shop", "blog"]) await admin.database(name).execute("CREATE TABLE item (name TEXT)");
  const grants = [{ database: "shop", right: "read" }] as const;
  const { id, token } = await admin.createToken({ grants });

  await test.step("CORS allows node origins under any loopback name and rejects other origins", async () => {
    const [first] = cluster.nodes;
    const isLetIn = async (url: string, origin: string) => {
      const headers = {
        origin,
        "access-control-request-method": "PUT",
        "access-control-request-headers": "authorization",
      };
      const response = await fetch(`${url}/v1/databases/shop`, { method: "OPTIONS", headers });
      await response.body?.cancel();
      return response.status === 204 && response.headers.get("access-control-allow-origin") === origin;
    };
    for (const url of urls) {
      equal(await isLetIn(url, `http://localhost:${first!.httpPort}`), true);
      equal(await isLetIn(url, `http://127.0.0.1:${first!.httpPort}`), true);
      equal(await isLetIn(url, `http://localhost:${first!.raftPort}`), false);
      equal(await isLetIn(url, `https://localhost:${first!.httpPort}`), false);
    }
  });

  await test.step("a token can list its permissions and sees only its own database's traffic", async () => {
    for (const url of urls) {
      const client = connect(url, { token, discover: false });
      const me = { needsToken: true, tokenId: id, role: "client", grants: [...grants], expires: undefined };
      deepStrictEqual(await client.me(), me);
      const { members, databases, silentMembers } = await client.traffic();
      deepStrictEqual([members, databases.map(({ name }) => name), silentMembers], [[], ["shop"], []]);
    }
    equal((await admin.me()).role, "admin");
  });

  await test.step("any node returns the traffic history of all nodes", async () => {
    const last = connect(urls[2]!, { token: FIRST, discover: false });
    await eventually("a sampling interval with writes has ended", async () => {
      await admin.database("shop").execute("INSERT INTO item VALUES ('pen')");
      const { members } = await last.traffic();
      return members.length === 3 && members.some(({ writes }) => writes.rates.some((rate) => rate! > 0));
    });
    const { members: [member] } = await last.traffic();
    ok(member!.dataBytes > 4_096 && member!.freeBytes! > 0 && member!.memoryBytes! > 1e6);
  });

  await test.step("a download link from one node works once on another node, without a token", async () => {
    const { path } = await connect(urls[0]!, { token, discover: false }).database("shop").backupLink();
    const response = await fetch(urls[1]! + path);
    deepStrictEqual(
      [response.status, response.headers.get("content-disposition")],
      [200, 'attachment; filename="shop.db"'],
    );
    match(new TextDecoder().decode(await response.bytes()), /^SQLite format 3/);
    for (const url of urls) {
      const again = await fetch(url + path);
      equal(again.status, 404);
      match(await again.text(), /ask for a new one/);
    }
  });
});
