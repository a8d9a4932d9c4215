/** Tests `walraft deploy` and `walraft modules` against a running node. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { connect } from "../../net/client/mod.ts";
import { deploying } from "../../net/cli/procedures/call_modules.ts";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { capturedContext } from "../support/captured_context.ts";
import { SqliteNode } from "../support/sqlite_node.ts";
import { moduleText } from "../support/module_text.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { runCommand } from "../support/run_command.ts";
import { ProcessCluster } from "./process_cluster.ts";

const ORDERS = fileURLToPath(new URL("../support/orders.ts", import.meta.url));

Deno.test("modules are deployed to a running node", async (test) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  const url = cluster.nodes[0]!.url;

  await test.step("deploy covers many databases, and rerunning it completes the ones that failed", async () => {
    const client = connect(url);
    for (const name of ["customer-1", "customer-2", "other"]) {
      await client.database(name).execute("CREATE TABLE note(text)");
    }
    // This table conflicts with the module's migration.
    await client.database("customer-2").execute("CREATE TABLE item(text)");
    const deploy = () => runCommand("deploy", "--url", url, ORDERS, "--databases", "customer-*");
    const first = await deploy();
    assert.equal(first.code, 1);
    assert.match(first.err, /^customer-2: .*table item already exists/m);
    assert.equal(
      first.out,
      "customer-1: deployed orders with buy, stock, and applied 1 migration\n" +
        "databases: 1 changed, 0 unchanged, 1 failed (customer-2)\n",
    );
    await client.database("customer-2").execute("DROP TABLE item");
    assert.match((await deploy()).out, /^customer-2: .*\ndatabases: 1 changed, 1 unchanged, 0 failed\n$/);
    const db = client.database("customer-1");
    await db.execute("INSERT INTO item VALUES (7, 1)");
    const { rows } = await db.execute("CALL orders.buy(?)", ['{"item":7}']);
    assert.deepEqual(rows, [{ result: '{"left":0}', printed: null }]);

    assert.match((await runCommand("modules", "--url", url, "customer-1")).out, /^orders +buy, stock +\d/m);
    assert.match((await runCommand("modules", "--url", url, "customer-1", "orders")).out, /^stock +reads$/m);
    const removed = await runCommand("modules", "--url", url, "customer-1", "orders", "--remove");
    assert.equal(removed.out, "removed orders from customer-1\n");
    assert.match(
      (await runCommand("modules", "--url", url, "customer-1", "orders")).err,
      /has no module with that name/,
    );
    assert.deepEqual((await db.query("SELECT stock FROM item")).rows, [{ stock: 0 }]);
  });

  await test.step("walraft modules marks modules of an older version until they are redeployed", async () => {
    const source = new URL("../formats/modules/everything.ts", import.meta.url);
    const code = await Deno.readTextFile(new URL("contract_1.txt", source));
    await deploying({ name: "everything", hash: "old", code, map: "" }, {})(connect(url).database("shop"));
    const note = /^everything was bundled by an older version.*\n +walraft deploy FILE --database shop/m;
    assert.match((await runCommand("modules", "--url", url, "shop")).out, note);
    assert.match((await runCommand("modules", "--url", url, "shop", "everything")).out, note);
    assert.equal((await runCommand("modules", "--url", url, "shop", "everything", "--code")).out, code);
    assert.match(
      (await runCommand("deploy", "--url", url, fileURLToPath(source), "--database", "shop")).out,
      /^shop: deployed/,
    );
    assert.doesNotMatch((await runCommand("modules", "--url", url, "shop")).out, /older version/);
  });

  await test.step("long code is sent once for many databases, and short code each time", async () => {
    const sent: number[] = [];
    const counting = (url: string, init: RequestInit) => {
      if (/modules\.deploy/.test(String(init.body))) sent.push(String(init.body).length);
      return fetch(url, init);
    };
    const client = connect(url, { fetch: counting });
    const random = new SeededRandom(1);
    const library = Array.from({ length: 8_000 }, () => random.word().toString(36)).join();
    const short = moduleText("buy: () => 7");
    for (
      const [code, sizes] of [
        [`${short} /* ${library} */`, "long,-,-"],
        [short, "short,-,short,short"],
      ] as const
    ) {
      const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(code)));
      const send = deploying({ name: "shop", hash: digest.toHex(), code, map: "" }, {});
      sent.length = 0;
      for (const name of ["a", "b", "c"]) {
        await send(client.database(name));
        const { rows } = await client.database(name).execute("CALL shop.buy()");
        assert.deepEqual(rows, [{ result: "7", printed: null }]);
      }
      const sizeOf = (length: number) => length > 40_000 ? "long" : length > 300 ? "short" : "-";
      assert.equal(sent.map(sizeOf).join(), sizes);
    }
  });
});

Deno.test("deploy rejects an invalid module and explains why", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-deploy-test-" });
  const files = {
    "files.ts": [
      `import { readFileSync } from "node:fs"; import { gone } from "left-pad";
      import { procedures } from "walraft/procedures"; export default procedures({ a: () => [readFileSync, gone].length });`,
      /files\.ts:1 imports "left-pad", which was not found; is it installed\?\n.*"node:fs", which is not available in procedures\n.*cannot access files, the network/,
    ],
    "none.ts": ["export const a = 1;", /it has no default export; add export default procedures/],
    "syntax.ts": ["export default procedures({", /syntax\.ts:1:27/],
  } as const;
  try {
    for (const [name, [text, words]] of Object.entries(files)) {
      await Deno.writeTextFile(`${directory}/${name}`, text);
      const { code, err } = await runCommand(
        "deploy",
        "--url",
        "http://127.0.0.1:1",
        `${directory}/${name}`,
        "--database",
        "shop",
      );
      assert.equal(code, 1);
      assert.match(err, words);
    }
    assert.match((await runCommand("deploy", ORDERS)).err, /specify the databases, such as --database shop/);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("deploy does not recreate a database that was dropped after a pattern matched it", async () => {
  await using node = new SqliteNode();
  await connect(node.url).database("team-a").execute("CREATE TABLE note(text)");
  const context = capturedContext();
  // The command reports the unmatched pattern between the listing and the first deployment.
  context.output.stderr = (text) => void (text.includes("none-*") && node.databases.delete("team-a"));
  const code = await runCommandLine(
    ["deploy", "--url", node.url, ORDERS, "--databases", "team-*", "none-*"],
    context,
  );
  assert.deepEqual([code, [...node.databases.keys()]], [0, []]);
});
