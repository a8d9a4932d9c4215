/**
 * Tests the client as users install it. The npm package is installed in an empty project, and then used with
 * `tsc`, a bundler, Node and a browser.
 */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { skipsTests } from "../support/installed_program.ts";
import project from "../../deno.json" with { type: "json" };
import { TSC } from "../../net/cli/packaging/build_package.ts";
import { programVersion } from "../../core/host/program_version.ts";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { connect } from "../../net/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { manualSection } from "../support/manual_section.ts";
import { runCommand } from "../support/run_command.ts";
import { sharedPackage } from "./shared_builds.ts";

const CLIENT_PAGE = new URL("../../docs/typescript.md", import.meta.url);
const PROCEDURES_PAGE = new URL("../../docs/procedures.md", import.meta.url);
const EXAMPLE_URL = "http://127.0.0.1:4001";

/** Covers the client features that the manual's first example does not use. */
const MORE = `
import { connect, isWalraftError, sql } from "walraft";
import "./example.ts";
const db = connect("${EXAMPLE_URL}", { database: "more" });
await db.run("CREATE TABLE IF NOT EXISTS t (a, b)");
const { rows: [row] } = await db.execute<{ a: bigint; b: Uint8Array }>(
  sql\`INSERT INTO t VALUES (\${2n ** 60n}, \${new Uint8Array([1, 2])}) RETURNING a, b\`,
);
const file = new Uint8Array(await new Response(db.backup()).arrayBuffer());
// Browsers send streams over HTTP/2 only.
const source = "process" in globalThis ? new Blob([file]).stream() : file;
const { pages } = await connect("${EXAMPLE_URL}", { database: "copy" }).restore(source);
const refused: unknown = await db.query("SELECT ?", [new Date()]).catch((error: unknown) => error);
console.log(row?.a === 2n ** 60n, row?.b.join(), pages * 4096 === file.length);
console.log(isWalraftError(refused) ? refused.code : refused);
`;

const MEMBER = `
import { sql } from "walraft";
import { open } from "walraft/embedded";
const [data, port] = Deno.args as [string, string];
const http = \`127.0.0.1:\${Number(port) + 1}\`;
const node = await open({ data, raft: \`127.0.0.1:\${port}\`, http });
const db = node.database("main");
const row = await db.transaction((tx) => tx.first<{ n: number }>(sql\`SELECT \${5} AS n\`));
await db.execute("CREATE TABLE t (a)");
const deadlineMs = Date.now() + 60_000;
while (!/short_reads_total [1-9]/.test(await (await fetch(\`http://\${http}/metrics\`)).text())) {
  if (Date.now() > deadlineMs) throw new Error("No query ran on the main thread");
  await db.query("SELECT random()");
}
await node.close();
console.log(row?.n);
`;
/** Replaces the package's program under its embedded node. A checkpoint needs a new process. */
const UPGRADED = `
import { open } from "walraft/embedded";
const [data, port] = Deno.args as [string, string];
const node = await open({ data, raft: \`127.0.0.1:\${port}\`, logLevel: "error" });
const db = node.database("main");
await db.execute("CREATE TABLE t (a)");
const path = "node_modules/walraft/dist/npm/program/walraft_executor.js";
const original = Deno.readTextFileSync(path);
addEventListener("unload", () => Deno.writeTextFileSync(path, original));
Deno.writeTextFileSync(path, original.replace(/(?<=name:"walraft",\\s*version:")\\d/, "9"));
const timeoutMs = Deno.permissions.querySync({ name: "write" }).state === "granted" ? 60_000 : 3_000;
console.log(await db.checkpoint({ mode: "full", timeoutMs }).then(() => "works", () => "fails"));
await node.close();
`;
/** Deletes the user's cache under an embedded node. Each later step needs a file that the node has not read yet. */
const CLEANED = `
import { open } from "walraft/embedded";
const [data, port] = Deno.args as [string, string];
const options = { data, raft: \`127.0.0.1:\${port}\`, logLevel: "error" } as const;
const clean = () => Deno.removeSync(\`\${Deno.env.get("XDG_CACHE_HOME")}/walraft\`, { recursive: true });
let node = await open(options);
await node.database("main").execute("CREATE TABLE t AS SELECT 5 AS a");
clean();
await node.database("main").checkpoint({ mode: "full", timeoutMs: 20_000 });
clean();
await node.close();
node = await open(options);
console.log((await node.database("main").first("SELECT a FROM t"))?.a);
await node.close();
`;
const PRINTED = "Bergen: 291940\nOslo: 709037\ntrue 1,2 true\ninvalid_argument\n";

/** A page that posts its console output back to the server. */
const PAGE = `<!doctype html><script type="module">
let printed = "";
console.log = (...values) => printed += values.join(" ") + "\\n";
await import("./bundle.js").catch((error) => printed += error.stack);
await fetch("/printed", { method: "POST", body: printed });
</script>`;

/** The maximum wait for the page. Only a hung page takes this long. */
const PAGE_MS_MAX = 120_000;

async function run(command: string, args: readonly string[], cwd = "."): Promise<string> {
  const process = new Deno.Command(command, { args: [...args], cwd, stdin: "null" });
  const { success, stdout, stderr } = await process.output();
  const [printed, error] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  assert.ok(success, `${command} ${args.join(" ")} failed: ${printed}${error}`);
  return printed ?? "";
}

/** Returns the first program that is installed. Returns undefined if the tests that need one are skipped. */
async function find(...programs: readonly string[]): Promise<string | undefined> {
  for (const program of programs) {
    if (await run(program, ["--version"]).then(() => true, () => false)) return program;
  }
  return skipsTests(`${programs.join(" or ")} is not installed`) ? undefined : programs[0];
}

const npm = await find("npm");
const browser = await find("chromium-headless-shell", "chromium");

Deno.test({
  name: "the npm package installs, has types, can be bundled, and works in Node and in a browser",
  ignore: npm === undefined,
  fn: async (test) => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
    const url = cluster.nodes[0]?.url as string;
    const directory = await Deno.makeTempDir({ prefix: "walraft-npm-" });
    try {
      await Deno.writeTextFile(`${directory}/package.json`, `{ "private": true, "type": "module" }`);
      const path = await sharedPackage();
      await run("npm", ["install", "--offline", "--no-audit", "--no-fund", path], directory);
      const { version } = JSON.parse(
        await Deno.readTextFile(`${directory}/node_modules/walraft/package.json`),
      );
      assert.equal(version, await programVersion(import.meta.url));
      assert.equal(basename(path), `walraft-${version}.tgz`);

      await test.step("tsc takes programs that use it", async () => {
        const [, example = ""] = /^```ts\n(.*?)^```/ms.exec(await Deno.readTextFile(CLIENT_PAGE)) ?? [];
        for (const [name, program] of Object.entries({ example, more: MORE })) {
          await Deno.writeTextFile(`${directory}/${name}.ts`, program.replaceAll(EXAMPLE_URL, url));
        }
        const options =
          "--ignoreConfig --strict --target es2022 --module nodenext --rewriteRelativeImportExtensions";
        await run(Deno.execPath(), [...TSC, ...options.split(" "), "more.ts"], directory);
      });

      await test.step("Node runs them against a real node", async () => {
        assert.equal(await run("node", ["more.js"], directory), PRINTED);
      });

      await test.step("the documented procedures example works unchanged", async () => {
        const blocks = (await Deno.readTextFile(PROCEDURES_PAGE)).matchAll(/^```ts\n(.*?)^```/gms);
        const names = ["orders", "program", "orders.test"];
        for (const [i, [, text = ""]] of [...blocks].slice(0, names.length).entries()) {
          const ofOneNode = text.replaceAll(EXAMPLE_URL, url).replaceAll(/, "http:[^"]*:400[23]"/g, "");
          await Deno.writeTextFile(`${directory}/${names[i]}.ts`, ofOneNode);
        }
        const options =
          "--ignoreConfig --strict --target es2022 --module nodenext --rewriteRelativeImportExtensions";
        await run(Deno.execPath(), [...TSC, ...options.split(" "), "program.ts"], directory);
        assert.equal(
          (await runCommand("deploy", "--url", url, `${directory}/orders.ts`, "--database", "shop")).err,
          "",
        );
        await connect(url, { database: "shop" }).execute("INSERT INTO item VALUES (7, 2)");
        const mail = "Sending a receipt for item 7\n";
        for (const left of [1, 0]) {
          assert.equal(await run("node", ["program.js"], directory), `${left} left\n${mail}`);
        }
        await assert.rejects(run("node", ["program.js"], directory), /orders\.buy failed: Sold out/);
        await run(Deno.execPath(), ["test", "-A", "--no-check", "--no-lock", "orders.test.ts"], directory);
      });

      await test.step("the documented ORM examples have types and work", async () => {
        for (const name of ["kysely", "drizzle-orm"] as const) {
          const spec = project.imports[name].slice("npm:".length);
          await run("npm", ["install", "--ignore-scripts", "--no-audit", "--no-fund", spec], directory);
        }
        const section = manualSection("typescript.md", "Kysely and Drizzle");
        const [kysely, drizzle, job, search] = [...section.matchAll(/^```ts\n(.*?)^```/gms)].map(([, text]) =>
          text!
        );
        const more = 'import "walraft/drizzle/migrator";\n// @ts-expect-error no such column\nrow?.missing;';
        // The recipes for jobs continue the examples.
        for (const [i, text] of [kysely! + search, drizzle! + job].entries()) {
          await Deno.writeTextFile(`${directory}/orm${i}.ts`, text.replace(EXAMPLE_URL, url) + more);
        }
        const options =
          "--ignoreConfig --strict --skipLibCheck --target es2022 --module nodenext orm0.ts orm1.ts";
        await run(Deno.execPath(), [...TSC, ...options.split(" ")], directory);
        assert.equal(await run("node", ["orm0.js"], directory), "100\n");
        assert.equal(await run("node", ["orm1.js"], directory), "50\n");
        const { jobs } = connect(url, { database: "bank" });
        assert.deepEqual((await jobs.list()).map(({ name }) => name), ["memo.review", "mail.welcome"]);
        for await (const job of jobs("memo.review")) {
          assert.deepEqual(job.data, [{ rowid: 1 }]);
          await job.done();
          break;
        }
        for await (const job of jobs("mail.welcome")) {
          assert.deepEqual(job.data, { account: "travel" });
          await job.done();
          break;
        }
      });

      await test.step("a Deno program embeds a node and exits after close()", async () => {
        await Deno.writeTextFile(`${directory}/member.ts`, MEMBER);
        const args = [
          "run",
          ...PERMISSIONS,
          "--check",
          "member.ts",
          `${directory}/data`,
          String(freePorts(2)),
        ];
        assert.equal(await run(Deno.execPath(), args, directory), "5\n");
      });

      await test.step("an upgrade never ends a program that embeds a node", async () => {
        await Deno.writeTextFile(`${directory}/upgraded.ts`, UPGRADED);
        const withoutCache = ["-RNE", `--allow-write=${directory}`, ...PERMISSIONS.slice(1)];
        for (const [permissions, outcome] of [[PERMISSIONS, "works"], [withoutCache, "fails"]] as const) {
          const args = [...permissions, "upgraded.ts", `${directory}/${outcome}`, String(freePorts(1))];
          const command = [`XDG_CACHE_HOME=${directory}/cache`, Deno.execPath(), "run", ...args];
          assert.equal(await run("env", command, directory), `${outcome}\n`);
        }
      });

      await test.step("an embedded node keeps working if the cache is deleted", async () => {
        await Deno.writeTextFile(`${directory}/cleaned.ts`, CLEANED);
        const args = [...PERMISSIONS, "cleaned.ts", `${directory}/cleaned`, String(freePorts(1))];
        const command = [`XDG_CACHE_HOME=${directory}/cache`, Deno.execPath(), "run", ...args];
        assert.equal(await run("env", command, directory), "5\n");
      });

      await test.step("an embedded node starts although it may not read HOME", async () => {
        const args = [...PERMISSIONS, "--deny-env=HOME", "member.ts", `${directory}/denied`];
        assert.equal(await run(Deno.execPath(), ["run", ...args, String(freePorts(2))], directory), "5\n");
      });

      await test.step({
        name: "a browser runs the bundled programs",
        ignore: browser === undefined,
        fn: async () => {
          const bundle = ["bundle", "--no-lock", "--platform", "browser", "--output", "bundle.js", "more.js"];
          await run(Deno.execPath(), bundle, directory);
          assert.equal(await printedByPage(browser as string, directory, url), PRINTED);
        },
      });
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  },
});

/**
 * Opens PAGE in a browser and returns the page's output. The server that hosts the page also proxies API
 * requests, so that they are same-origin.
 */
async function printedByPage(browser: string, directory: string, url: string): Promise<string> {
  const printed = Promise.withResolvers<string>();
  const serve = async (request: Request): Promise<Response> => {
    const { origin, pathname, search } = new URL(request.url);
    const { method, headers, body } = request;
    if (pathname === "/") return new Response(PAGE, { headers: { "content-type": "text/html" } });
    if (pathname === "/bundle.js") {
      const bundle = await Deno.readTextFile(`${directory}/bundle.js`);
      const text = bundle.replaceAll(`"${url}", {`, `"${origin}", { discover: false,`);
      return new Response(text, { headers: { "content-type": "text/javascript" } });
    }
    if (pathname !== "/printed") return await fetch(`${url}${pathname}${search}`, { method, headers, body });
    printed.resolve(await request.text());
    return new Response();
  };
  await using server = Deno.serve({ hostname: "127.0.0.1", port: freePorts(1), onListen: () => {} }, serve);
  // The browser exits when its debugging pipe closes, and the pipe always closes when the test ends. A signal
  // would reach only Debian's wrapper script and leave the browser running.
  const child = new Deno.Command("sh", {
    args: [
      "-c",
      'exec "$@" 3<&0 4>/dev/null',
      "sh",
      browser,
      "--headless",
      "--remote-debugging-pipe",
      // Chromium's sandbox does not run as root.
      ...(Deno.uid() === 0 ? ["--no-sandbox"] : []),
      `--user-data-dir=${directory}/profile`,
      `http://127.0.0.1:${server.addr.port}/`,
    ],
    stdin: "piped",
    stdout: "null",
    stderr: "piped",
  }).spawn();
  const output = new Response(child.stderr).text();
  child.status.then(async () =>
    printed.reject(new Error(`${browser} exited without a result: ${await output}`))
  );
  const end = () => child.stdin.close().catch(() => {});
  const timer = setTimeout(end, PAGE_MS_MAX);
  try {
    return await printed.promise;
  } finally {
    clearTimeout(timer);
    await end();
    await child.status;
  }
}
