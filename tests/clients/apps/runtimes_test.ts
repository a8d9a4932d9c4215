/** Runs the npm package's client and ORM adapters in workerd, Bun and production builds of Next.js. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { connect } from "../../../net/client/client.ts";
import { sharedPackage } from "../../build/shared_builds.ts";
import { ProcessCluster } from "../../cluster/process_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ScriptedNode } from "../../support/scripted_node.ts";
import { run } from "../foreign_programs.ts";
import { installOnce } from "./node_program.ts";
import { RUNTIMES } from "./runtimes/runtimes.ts";

/** Returns a directory with the packages, the current walraft package and the application. */
async function install(name: string, packages: string, settings: object): Promise<string> {
  const directory = await installOnce(
    name,
    `npm init -y
    npm pkg set type=module
    npm install --silent --no-audit --no-fund --ignore-scripts kysely@0.29.10 ${packages}`,
  );
  const walraft = `${directory}/node_modules/walraft`;
  await Deno.remove(walraft, { recursive: true }).catch(() => {});
  await Deno.mkdir(walraft);
  await run("tar", "xzf", await sharedPackage(), "-C", walraft, "--strip-components=1");
  await Deno.copyFile(new URL("runtimes/counter.mjs", import.meta.url), `${directory}/counter.mjs`);
  const names = Object.keys(settings).join(", ");
  await Deno.writeTextFile(
    `${directory}/settings.mjs`,
    `export const { ${names} } = ${JSON.stringify(settings)};`,
  );
  return directory;
}

for (const [name, runtime] of Object.entries(RUNTIMES)) {
  Deno.test(`the client and both adapters work in ${name}`, async (test) => {
    await using cluster = await ProcessCluster.start(3);
    await using proxy = new ScriptedNode();
    proxy.script = () => Response.redirect(`${proxy.url}/elsewhere`, 308);
    const urls = cluster.nodes.map(({ url }) => url);
    const db = connect(urls, { database: "main" });
    await db.batch(["CREATE TABLE counter (n INTEGER)", "INSERT INTO counter VALUES (0)"]);
    const settings = { urls, database: db.name, redirectingUrl: proxy.url };
    const directory = await install(name.split(" ")[0]!, runtime.packages, settings);
    await using app = await runtime.start(directory, freePorts(1));

    let count = 0;
    const act = async (action: string): Promise<unknown> =>
      (await app.call("GET", `/actions/${action}`)).result;
    const checkReads = async (): Promise<void> => {
      deepStrictEqual(await act("read"), [count, count, count, count]);
      for (const path of runtime.pages) match(await app.page(path), new RegExp(`counter=${count};`), path);
    };
    const writeConcurrently = async (): Promise<void> => {
      await Promise.all([1, 2, 3].map(() => act("write")));
      count += 3 * 4;
      await checkReads();
    };

    await test.step("no read is stale", async () => {
      for (let i = 0; i < 10; i++) {
        await db.execute("UPDATE counter SET n = ?", [++count]);
        await checkReads();
      }
    });
    await test.step("concurrent transactions commit once", writeConcurrently);
    await test.step("a permanent redirect is neither followed nor retried", async () => {
      deepStrictEqual(await act("redirect"), ["invalid_answer", "never"]);
      strictEqual(proxy.requests.length, 1);
    });
    await test.step("requests fail over from a frozen leader", async () => {
      const leader = await cluster.leader();
      Deno.kill(leader.processId, "SIGSTOP");
      try {
        await writeConcurrently();
      } finally {
        Deno.kill(leader.processId, "SIGCONT");
      }
      await cluster.ready();
    });
    await test.step("requests fail over from a killed leader", async () => {
      await (await cluster.leader()).kill();
      await writeConcurrently();
    });
  });
}
