import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { selfCommand } from "../../net/cli/self_command.ts";
import { freePorts } from "../support/free_ports.ts";
import { PRESENT_PROGRAM } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

/** A running `walraft cluster` process. */
class ClusterCommand {
  readonly #child: Deno.ChildProcess;
  readonly #ended: Promise<unknown>;
  printed = "";

  constructor(args: readonly string[]) {
    const [program = "", ...own] = selfCommand({}, Deno.execPath(), PRESENT_PROGRAM);
    this.#child = new Deno.Command(program, {
      args: [...own, "cluster", ...args],
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#ended = Promise.all([this.#read(this.#child.stdout), this.#read(this.#child.stderr)]);
  }

  readonly #ready = Promise.withResolvers<string[]>();

  async #read(stream: ReadableStream<Uint8Array>): Promise<void> {
    for await (const chunk of stream) {
      this.printed += new TextDecoder().decode(chunk);
      const line = /^ready (.*)$/m.exec(this.printed);
      if (line !== null) this.#ready.resolve((line[1] as string).split(" "));
    }
    this.#ready.reject(new Error(`The cluster ended before it was ready: ${this.printed}`));
  }

  get urls(): Promise<string[]> {
    return this.#ready.promise;
  }

  get nodeProcessIds(): number[] {
    return [...this.printed.matchAll(/^node-\d+ pid (\d+)/gm)].map((found) => Number(found[1]));
  }

  async stop(): Promise<number> {
    this.#child.kill("SIGTERM");
    await this.#ended;
    return (await this.#child.status).code;
  }
}

function isAlive(processId: number): boolean {
  try {
    Deno.kill(processId, "SIGCONT");
    return true;
  } catch {
    return false;
  }
}

Deno.test("a new user can start and use a cluster from the command line", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const port = freePorts(6);
  const args = [
    "--nodes",
    "3",
    "--data",
    `${directory}/data`,
    "--http-port",
    `${port}`,
    "--raft-port",
    `${port + 3}`,
  ];
  const cluster = new ClusterCommand(args);
  const [url = "", second = ""] = await cluster.urls;

  await test.step("shell: one command, piped input, a file, exit codes", async () => {
    const created = await walraft([
      "shell",
      "--url",
      url,
      "-c",
      "CREATE TABLE note (id INTEGER PRIMARY KEY, text TEXT)",
    ]);
    strictEqual(created.code, 0, created.stderr);
    await Deno.writeTextFile(
      `${directory}/notes.sql`,
      "INSERT INTO note (text)\n  VALUES ('from a file; really');\n",
    );
    const piped = await walraft(["shell", "--url", second, "--mode", "csv"], {
      input:
        `INSERT INTO note (text) VALUES ('piped');\n.read ${directory}/notes.sql\n.tables\nSELECT * FROM note ORDER BY id;\n`,
    });
    strictEqual(piped.code, 0, piped.stderr);
    match(piped.stdout, /note/);
    match(piped.stdout, /1,piped\r?\n2,from a file; really/);
    const wrong = await walraft(["shell", "--url", url, "-c", "SELECT x FROM nowhere"]);
    strictEqual(wrong.code, 1);
    match(wrong.stderr, /no such table: nowhere/);
  });

  await test.step("shell: .backup writes a file that native SQLite would open", async () => {
    const backup = await walraft(["shell", "--url", url], { input: `.backup ${directory}/copy.db\n` });
    strictEqual(backup.code, 0, backup.stderr);
    const magic = new TextDecoder().decode((await Deno.readFile(`${directory}/copy.db`)).subarray(0, 15));
    strictEqual(magic, "SQLite format 3");
  });

  await test.step("status: lists nodes and databases, and exits with 1 if no node responds", async () => {
    const status = await walraft(["status", "--url", url]);
    strictEqual(status.code, 0, status.stderr);
    strictEqual([...status.stdout.matchAll(/\bvoter\b|\bleader\b(?= +127)/g)].length, 3, status.stdout);
    match(status.stdout, /main/);
    const nobody = await walraft([
      "status",
      "--url",
      `http://127.0.0.1:${freePorts(1)}`,
      "--timeout-ms",
      "500",
    ]);
    strictEqual(nobody.code, 1);
  });

  await test.step("SIGTERM stops all nodes, and a restart in the same directory keeps the data", async () => {
    const processIds = cluster.nodeProcessIds;
    strictEqual(processIds.length, 3, cluster.printed);
    strictEqual(await cluster.stop(), 0, cluster.printed);
    deepStrictEqual(processIds.map(isAlive), [false, false, false]);
    const again = new ClusterCommand(args);
    const [node = ""] = await again.urls;
    const read = await walraft(["shell", "--url", node, "--mode", "list", "-c", "SELECT count(*) FROM note"]);
    ok(read.stdout.includes("2"), read.stdout + read.stderr);
    strictEqual(await again.stop(), 0);
  });

  await test.step("flags are also read from the environment and then from a config file", async () => {
    await Deno.writeTextFile(`${directory}/config.json`, JSON.stringify({ mode: "json", url }));
    const env = { WALRAFT_CONFIG: `${directory}/config.json`, WALRAFT_MODE: "line" };
    const command = ["shell", "-c", "SELECT 1", "--timeout-ms", "2000"];
    const { code, stderr } = await walraft(command, { env });
    // The command fails because the cluster is stopped. The port in the error message shows that the command
    // read the URL from the file.
    strictEqual(code, 1, stderr);
    match(stderr, new RegExp(`${port}`));
    await Deno.writeTextFile(`${directory}/config.json`, '{"no-such-flag":1}');
    const unknown = await walraft(command, { env });
    strictEqual(unknown.code, 2);
    match(unknown.stderr, /no-such-flag/);
  });
  await Deno.remove(directory, { recursive: true });
});

Deno.test("serve fails without permission to spawn processes, and names the missing flag", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const port = freePorts(2);
  const addresses = ["--http", `127.0.0.1:${port}`, "--raft", `127.0.0.1:${port + 1}`];
  const { code, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-RWNE", PRESENT_PROGRAM, "serve", "--data", `${directory}/d`, ...addresses],
    stdin: "null",
    signal: AbortSignal.timeout(30_000),
  }).output();
  strictEqual(code, 1);
  match(new TextDecoder().decode(stderr), /^walraft serve: Cannot run SQL .* `deno run --allow-run`$/m);
  await Deno.remove(directory, { recursive: true });
});
