/** Tests the CLI as a separate process, with real standard streams and signals. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { withoutWaitNotice } from "../../tests/support/captured_context.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { PERMISSIONS, selfCommand } from "./self_command.ts";

const url = (path: string) => new URL(path, import.meta.url).href;

/** A minimal equivalent of `main.ts`. */
const PROGRAM = `
import { runProgram } from ${JSON.stringify(url("./program.ts"))};
Deno.exit(await runProgram(import.meta.url));
`;

/** A child process is killed after this long so that it cannot hang a test. */
const PROCESS_MS_MAX = 120_000;

async function withProgram(
  run: (
    start: (args: readonly string[], environment?: Record<string, string>) => Deno.ChildProcess,
  ) => Promise<void>,
): Promise<void> {
  const directory = await Deno.makeTempDir();
  await Deno.writeTextFile(`${directory}/program.ts`, PROGRAM);
  const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
  const nodes = fileURLToPath(new URL("../../tests/support/fake_node.ts", import.meta.url));
  try {
    await run((args, environment = {}) =>
      new Deno.Command(Deno.execPath(), {
        args: ["run", ...PERMISSIONS, "--quiet", "--config", config, `${directory}/program.ts`, ...args],
        env: {
          ...environment,
          WALRAFT_SELF_COMMAND: JSON.stringify([Deno.execPath(), "run", ...PERMISSIONS, nodes]),
        },
        stdin: "piped",
        stdout: "piped",
        stderr: "piped",
        signal: AbortSignal.timeout(PROCESS_MS_MAX),
      }).spawn()
    );
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

async function feed(
  process: Deno.ChildProcess,
  input: string | Uint8Array,
): Promise<{ code: number; out: string; err: string; bytes: Uint8Array }> {
  const writer = process.stdin.getWriter();
  await writer.write(typeof input === "string" ? new TextEncoder().encode(input) : input);
  await writer.close();
  const { code, stdout, stderr } = await process.output();
  const [out, err] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)) as [string, string];
  return { code, out, err: withoutWaitNotice(err), bytes: stdout };
}

Deno.test("databases can be piped in and out under the program's normal permissions", async () => {
  await using node = new SqliteNode();
  await withProgram(async (start) => {
    const script = "CREATE TABLE t (a);\nINSERT INTO t VALUES (zeroblob(300000))";
    const loaded = await feed(start(["load", "--url", node.url, "main", "/dev/stdin"]), script);
    assert.deepEqual([loaded.code, loaded.err], [0, ""]);
    const saved = await feed(start(["backup", "--url", node.url, "main", "/dev/stdout"]), "");
    assert.deepEqual([saved.code, saved.err], [0, "main: saved as standard output, 300.0 KiB\n"]);
    assert.equal((await feed(start(["restore", "--url", node.url, "copy", "-"]), saved.bytes)).code, 0);
    assert.deepEqual(node.rows("copy", "SELECT length(a) AS n FROM t"), [{ n: 300_000 }]);

    // The reader closes the pipe early.
    const cut = start(["backup", "--url", node.url, "main", "-"]);
    await cut.stdin.close();
    await cut.stdout.cancel();
    assert.match(
      await new Response(cut.stderr).text(),
      /^walraft backup: Broken pipe: standard output was closed/m,
    );
    assert.equal((await cut.status).code, 1);

    // Text output is often cut short on purpose, for example by `head`.
    for (const words of [["export", "main", "--table", "t"], ["shell", "-c", "SELECT hex(a) FROM t"]]) {
      const text = start([...words, "--url", node.url]);
      await text.stdin.close();
      await text.stdout.cancel();
      assert.deepEqual([await new Response(text.stderr).text(), (await text.status).code], ["", 141]);
    }
  });
});

Deno.test("the shell reads a pipe to the end and returns exit codes", async () => {
  await using node = new SqliteNode();
  await withProgram(async (start) => {
    const good = await feed(
      start(["shell", "--url", node.url, "--mode", "csv"]),
      "CREATE TABLE t (a);\nINSERT INTO t VALUES ('ä');\nSELECT * FROM t",
    );
    assert.deepEqual([good.code, good.out, good.err], [0, "a\nä\n", ""]);
    const bad = await feed(start(["shell", "--url", node.url]), "SELECT nope FROM t;");
    assert.deepEqual([bad.code, bad.out], [1, ""]);
    assert.match(bad.err, /^Error: line 1: no such column: nope \[sql_error\]\n/);
    const usage = await feed(start(["shell", "--url", node.url, "--mode", "xml"]), "");
    assert.equal(usage.code, 2);
    assert.match(usage.err, /^walraft: Cannot use "xml" for --mode/);
  });
});

Deno.test("the shell checks a redirected file without consuming it", async () => {
  await using node = new SqliteNode();
  const file = await Deno.makeTempFile();
  const [program, ...leading] = selfCommand({}, Deno.execPath(), url("../../main.ts"));
  const shell = async (script: Uint8Array): Promise<string> => {
    await Deno.writeFile(file, script);
    const args = ["-c", 'exec "$@" <"$0" 2>&1', file, program!, ...leading, "shell", "--mode=csv"];
    const { stdout } = await new Deno.Command("sh", { args, env: { WALRAFT_URL: node.url } }).output();
    return withoutWaitNotice(new TextDecoder().decode(stdout));
  };
  try {
    const start = "CREATE TABLE t AS SELECT 1 AS a;\n";
    // The script is longer than the text that the shell reads ahead from a pipe.
    const long = Buffer.concat([Buffer.from(start), Buffer.alloc(65 * 1024 * 1024, `${" ".repeat(999)}\n`)]);
    assert.match(await shell(Buffer.concat([long, Buffer.of(0xe9)])), /^Error: .*not UTF-8 text/);
    assert.equal(await shell(Buffer.from(`${start}SELECT * FROM t;`)), "a\n1\n");
  } finally {
    await Deno.remove(file);
  }
});

Deno.test("Ctrl-C stops the shell while it waits for standard input", async () => {
  await using node = new SqliteNode();
  node.databases.set("main", new DatabaseSync(":memory:"));
  await withProgram(async (start) => {
    const process = start(["shell", "--url", node.url]);
    const writer = process.stdin.getWriter();
    await writer.write(new TextEncoder().encode("SELECT 1;\n"));
    const reader = process.stdout.getReader();
    await reader.read();
    process.kill("SIGINT");
    // Use SIGKILL, because a shell that ignored SIGINT would ignore SIGTERM too.
    const giveUp = setTimeout(() => process.kill("SIGKILL"), PROCESS_MS_MAX / 2);
    assert.equal((await process.status).code, 130);
    clearTimeout(giveUp);
    assert.equal(await new Response(process.stderr).text(), "");
    await reader.cancel();
    await writer.close().catch(() => {});
  });
});

/** Reads standard output until a line starts with `ready`. */
async function untilReady(process: Deno.ChildProcess): Promise<void> {
  let text = "";
  const reader = process.stdout.pipeThrough(new TextDecoderStream()).getReader();
  while (!/^ready /m.test(text)) {
    const { done, value } = await reader.read();
    if (done) throw new Error(`The cluster ended before it was ready: ${text}`);
    text += value;
  }
  await reader.cancel();
}

Deno.test("SIGTERM stops a cluster with exit code 0, and SIGKILL also stops its nodes", async () => {
  await withProgram(async (start) => {
    const httpPort = freePorts(4);
    const data = await Deno.makeTempDir();
    const environment = { FAKE_HTTP_PORTS: `${httpPort},${httpPort + 1}` };
    const args = [
      "cluster",
      "--data",
      data,
      "--nodes",
      "2",
      "--http-port",
      `${httpPort}`,
      "--raft-port",
      `${httpPort + 2}`,
    ];
    const stopped = start(args, environment);
    const stderr = new Response(stopped.stderr).text();
    await untilReady(stopped);
    stopped.kill("SIGTERM");
    assert.equal((await stopped.status).code, 0);
    assert.match(await stderr, /node-2 \| stopped by SIGTERM/);
    await stopped.stdin.close().catch(() => {});

    const killed = start(args, environment);
    await untilReady(killed);
    killed.kill("SIGKILL");
    await killed.status;
    await killed.stderr.cancel();
    await killed.stdin.close().catch(() => {});
    for (const port of [httpPort, httpPort + 1]) await untilClosed(port);
    await Deno.remove(data, { recursive: true });
  });
});

/** Waits until the port is closed. */
async function untilClosed(port: number): Promise<void> {
  const deadline = Date.now() + PROCESS_MS_MAX;
  while (Date.now() < deadline) {
    try {
      (await Deno.connect({ hostname: "127.0.0.1", port })).close();
    } catch {
      return;
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  throw new Error(`Something still listens on ${port}`);
}

Deno.test("a closed standard error does not stop a command", async () => {
  await using node = new SqliteNode();
  await withProgram(async (start) => {
    await feed(start(["load", "--url", node.url, "main", "/dev/stdin"]), "CREATE TABLE t (a)");
    // This command reports its progress there.
    const process = start(["backup", "--url", node.url, "main", "/dev/stdout"]);
    await Promise.all([process.stderr.cancel(), process.stdin.close()]);
    await process.stdout.pipeTo(new WritableStream());
    assert.equal((await process.status).code, 0);
  });
});
