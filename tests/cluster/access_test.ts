import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { connect, isWalraftError } from "../../net/client/mod.ts";
import { ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";
import { deployment } from "../support/module_text.ts";

const FIRST = "the-first-admin";

Deno.test("tokens", async (test) => {
  await using cluster = await ProcessCluster.start(3, ["--token", FIRST]);
  const urls = cluster.nodes.map(({ url }) => url);
  const env = { WALRAFT_TOKEN: FIRST };

  await test.step("a database token works on every node, over HTTP and libSQL's protocol, until it is revoked", async () => {
    const admin = connect(urls, { token: FIRST });
    await admin.database("shop").execute("CREATE TABLE item (name TEXT)");
    await admin.database("blog").execute("CREATE TABLE post (text TEXT)");

    const create = (...options: string[]) =>
      walraft(["token", "create", "--url", urls[0]!, ...options], { env });
    const made = await create("--database", "shop", "--read-only", "--expires", "30d", "--note", "web page");
    match(made.stdout, /^wr_[0-9a-f]{12}_[\w-]{43}\n$/);
    const token = made.stdout.trim();
    const id = token.split("_")[1]!;

    for (const url of urls) {
      const client = connect(url, { token, discover: false });
      deepStrictEqual((await client.databases()).map(({ name }) => name), ["shop"]);
      deepStrictEqual((await client.database("shop").query("SELECT * FROM item")).rows, []);
      const rejected = [
        () => client.database("shop").execute("INSERT INTO item VALUES ('pen')"),
        () => client.database("blog").query("SELECT * FROM post"),
        () => client.tokens(),
        // Transactions use libSQL's protocol, which followers forward to the leader.
        () =>
          client.database("shop").transaction(async (t) => {
            await t.execute("INSERT INTO item VALUES ('pen')");
          }),
        () => client.database("blog").transaction((t) => t.query("SELECT * FROM post")),
      ];
      for (const [at, call] of rejected.entries()) {
        const code = await call().then(
          () => "done",
          (error) => isWalraftError(error) ? error.code : String(error),
        );
        match(code, /^(forbidden|read_only)$/, `call ${at} at ${url}`);
      }
    }

    const listed = await walraft(["token", "list", "--url", urls[1]!], { env });
    equal(listed.stderr, "");
    match(listed.stdout, new RegExp(`${id} +read shop +20.+ web page`));
    equal(
      (await walraft(["token", "revoke", "--url", urls[2]!, id], { env })).stdout,
      `revoked token ${id}\n`,
    );
    const again = await walraft(["shell", "--url", urls[0]!, "--database", "shop", "-c", "SELECT 1"], {
      env: { WALRAFT_TOKEN: token },
    });
    equal(again.code, 1);
    match(again.stderr, /wrong, has expired or was revoked/);
  });

  await test.step("a token restricted to one module can call its procedures on every node, and nothing else", async () => {
    const store = connect(urls, { token: FIRST, database: "store" });
    await store.execute("CREATE TABLE item (name TEXT)");
    const procedures = `add: (name) => ask("INSERT INTO item VALUES (?) RETURNING name", name)[0].name`;
    for (const name of ["items", "others"]) {
      await store.execute("CALL modules.deploy(?)", [deployment(name, procedures)]);
    }
    const made = await walraft([
      "token",
      "create",
      "--url",
      urls[0]!,
      "--database",
      "store",
      "--call",
      "items",
    ], {
      env,
    });
    const token = made.stdout.trim();
    for (const url of urls) {
      const db = connect(url, { token, discover: false, database: "store" });
      equal(await db.module("items").add!("pen"), "pen");
      equal(await db.transaction((tx) => tx.module("items").add!("ink")), "ink");
      const rejected = [
        () => db.module("others").add!("pen"),
        () => db.query("SELECT * FROM item"),
        () => db.execute("DELETE FROM item"),
        () => db.transaction((tx) => tx.query("SELECT * FROM item")),
      ];
      for (const call of rejected) await rejects(call(), (error) => isWalraftError(error, "forbidden"));
    }
    equal((await store.query("SELECT * FROM item")).rows.length, 6);
    match((await walraft(["token", "list", "--url", urls[1]!], { env })).stdout, /call items in store/);
  });
});
