import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { eventually } from "../cluster/process_cluster.ts";
import { lacksFuse } from "../mount/mount_process.ts";
import { freePorts } from "../support/free_ports.ts";
import { buildExecutable } from "../../net/cli/packaging/build_executable.ts";
import { programVersion } from "../../core/host/program_version.ts";
import {
  compileExecutable,
  embeddedFiles,
  RUNTIME_FLAGS,
} from "../../net/cli/packaging/compile_executable.ts";
import { ownTarget } from "../../net/cli/packaging/targets.ts";
import { denoDirectory } from "../../net/cli/procedures/own_deno.ts";
import { type BuiltExecutable, withBuiltExecutable, withExecutable } from "./built_executable.ts";
import { checkBundles, checkUpgradeInPlace } from "./bundles.ts";
import { checkDebuggerSignal } from "./debugger_signal.ts";
import { checkFirstStart } from "./first_start.ts";
import { checkLaunchedMount, checkUserMount } from "./launched_mount.ts";
import { untilRunsInline } from "./runs_inline.ts";
import { toolDirectory } from "./tool_directory.ts";

const ENTRY = fileURLToPath(new URL("../../main.ts", import.meta.url));
const SMOKE = fileURLToPath(new URL("../../.ci/smoke", import.meta.url));
/** The programs that the smoke test needs in addition to the executable's own. */
const SMOKE_TOOLS = ["cat", "cp", "curl", "dirname", "grep", "sleep"];
const text = new TextDecoder();

/**
 * Starts a long-running command and waits for its output to match `line`. Returns the process and its output
 * so far.
 */
async function startUntil(
  executable: BuiltExecutable,
  args: readonly string[],
  line: RegExp,
): Promise<{ child: Deno.ChildProcess; printed: string }> {
  const child = executable.command(args).spawn();
  let printed = "";
  const ready = Promise.withResolvers<void>();
  const read = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    for await (const chunk of stream) {
      printed += text.decode(chunk);
      if (line.test(printed)) ready.resolve();
    }
  };
  Promise.all([read(child.stdout), read(child.stderr)]).then(() =>
    ready.reject(new Error(`The process exited before it was ready: ${printed}`))
  );
  await ready.promise;
  return { child, printed };
}

async function call(url: string, path: string, sql: string): Promise<{ rows?: unknown }> {
  const response = await fetch(`${url}/v1/databases/main/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ sql }),
  });
  const body = await response.json();
  assert.equal(response.status, 200, JSON.stringify(body));
  return body;
}

/** Runs the workflow's smoke test without Deno or Node on the PATH. */
async function passSmokeTest({ path, workDirectory, env }: BuiltExecutable): Promise<void> {
  const tools = await toolDirectory(`${dirname(workDirectory)}/smoke-tools`, SMOKE_TOOLS);
  const { success, stdout, stderr } = await new Deno.Command(SMOKE, {
    args: [path, String(freePorts(6))],
    env: { PATH: `${env.PATH}:${tools}` },
    clearEnv: true,
    stdin: "null",
  }).output();
  assert.ok(success, text.decode(stderr));
  assert.match(text.decode(stdout), /^Smoke test passed$/m);
}

/** Checks that `walraft dev` can start its node, bundle a module and check its SQL without a registry. */
async function developOrders(executable: BuiltExecutable): Promise<void> {
  await Deno.copyFile(
    new URL("../support/orders.ts", import.meta.url),
    `${executable.workDirectory}/orders.ts`,
  );
  const port = freePorts(2);
  const args = ["dev", "orders.ts", `--http=127.0.0.1:${port}`, `--raft=127.0.0.1:${port + 1}`];
  await using child = executable.command(args, { NPM_CONFIG_REGISTRY: "http://registry.invalid" }).spawn();
  const errors = new Response(child.stderr).text();
  let printed = "";
  for await (const chunk of child.stdout.pipeThrough(new TextDecoderStream())) {
    printed += chunk;
    if (/^ready /m.test(chunk)) child.kill("SIGINT");
  }
  assert.doesNotMatch(await errors, /error:|warning:/);
  assert.match(printed, /^main: deployed orders with buy, stock/m);
  assert.equal((await child.status).code, 0);
}

async function queryServingProcess(executable: BuiltExecutable): Promise<void> {
  const port = freePorts(2);
  const [http, raft] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
  const args = ["serve", "--data", "shared", "--http", http, "--raft", raft, "--processes", "1"];
  const { child } = await startUntil(executable, args, /\bstarted version/);
  await call(`http://${http}`, "execute", "CREATE TABLE t AS SELECT 7 AS a");
  await eventually("the serving process runs a query", async () => {
    assert.deepEqual((await call(`http://${http}`, "query", "SELECT a FROM t")).rows, [[7]]);
    return /serving_reads_total [1-9]/.test(await (await fetch(`http://${http}/metrics`)).text());
  });
  await untilRunsInline(`http://${http}`);
  child.kill("SIGTERM");
  assert.equal((await child.status).code, 0);
}

async function runNodes(test: Deno.TestContext, executable: BuiltExecutable): Promise<void> {
  await test.step("the workflow's smoke test passes", () => passSmokeTest(executable));
  await test.step("dev: a module is bundled and checked", () => developOrders(executable));
  await test.step({
    name: "serve: a serving process and the main thread run short statements",
    ignore: Deno.build.os !== "linux",
    fn: () => queryServingProcess(executable),
  });
}

Deno.test("the executable runs in an empty directory on a machine without Deno", async (test) => {
  await withBuiltExecutable(async (executable) => {
    await test.step("--version works and leaves the working directory empty", async () => {
      for (
        const [run, said] of [
          ["first run", /^walraft: Unpacking 1\d\d MB .*\n$/],
          ["later run", /^$/],
        ] as const
      ) {
        const { code, stdout, stderr } = await executable.command(["--version"]).output();
        assert.match(text.decode(stderr), said, run);
        assert.equal(text.decode(stdout), `walraft ${await programVersion(import.meta.url)}\n`, run);
        assert.equal(code, 0, run);
      }
      assert.deepEqual([...Deno.readDirSync(executable.workDirectory)], []);
    });

    await test.step("the bundles are ASCII, and a stack trace leads to the source", () =>
      checkBundles(executable));
    await test.step({
      name: "a node exits rather than run another version's executor",
      ignore: Deno.build.os !== "linux",
      fn: () => checkUpgradeInPlace(executable),
    });
    await test.step({
      name: "mount: the command gets the caller's environment, and an ordinary user can mount",
      ignore: await lacksFuse(),
      async fn() {
        await checkLaunchedMount(executable.path, executable.env);
        if (Deno.uid() === 0) await checkUserMount(executable.path);
      },
    });
    await test.step({
      name: "SIGUSR1 affects no process of a node, with or without the help of env",
      ignore: Deno.build.os !== "linux",
      async fn() {
        const { path, env } = executable;
        await checkDebuggerSignal(path, env);
        // The stub does not use env for such a path.
        const XDG_CACHE_HOME = `${env.XDG_CACHE_HOME}=link`;
        await Deno.symlink(env.XDG_CACHE_HOME!, XDG_CACHE_HOME);
        await checkDebuggerSignal(path, { ...env, XDG_CACHE_HOME });
      },
    });
    await test.step({
      name: "a node that is the first run fits its memory budget",
      ignore: Deno.build.os !== "linux",
      fn: () => {
        const XDG_CACHE_HOME = `${executable.env.XDG_CACHE_HOME}-empty`;
        return checkFirstStart((args) => executable.command(args, { XDG_CACHE_HOME }));
      },
    });

    await runNodes(test, executable);
  });
});

/**
 * Writes a script that behaves like a compiled binary, but runs the embedded files with `deno run`. The binary
 * does not raise its limit on open files, so the script has the default limit of macOS.
 */
async function writeWrapper(path: string): Promise<void> {
  const directory = `${dirname(path)}/embedded`;
  await Deno.mkdir(directory, { recursive: true });
  const { programName } = await embeddedFiles(ownTarget(), directory);
  await Deno.writeTextFile(
    `${directory}/preload.js`,
    `Object.defineProperty(Deno, "build", { value: { ...Deno.build, standalone: true } });
    Deno.execPath = () => ${JSON.stringify(path)};
    // An executor reads its standard input once it is ready for work.
    if (Deno.env.has("PRINT_PERMISSIONS")) Deno.stdin.readSync = (buffer) => {
      delete Deno.stdin.readSync;
      const granted = [...["read", "write", "net", "env", "run", "ffi"].map((name) => ({ name })), ...["statfs", "setPriority"].map((kind) => ({ name: "sys", kind }))]
        .filter((permission) => Deno.permissions.querySync(permission).state === "granted");
      console.error("granted: " + granted.map(({ name, kind }) => kind ?? name) + ".");
      return Deno.stdin.readSync(buffer);
    };
    if (Deno.env.has("FILL_HEAP") && Deno.args[0] === "executor") {
      const { heapBytesMax } = JSON.parse(Deno.args[1]).budget;
      globalThis.ballast = Array.from({ length: heapBytesMax / 2 ** 20 + 1 }, () => new Array(2 ** 17).fill(0.5));
    }`,
  );
  const words = [
    Deno.execPath(),
    "run",
    ...RUNTIME_FLAGS,
    `--preload=${directory}/preload.js`,
    `${directory}/${programName}`,
  ];
  const command = words.map((word) => `'${word}'`).join(" ");
  await Deno.writeTextFile(path, `#!/bin/sh\nulimit -n 256\nexec ${command} "$@"\n`, { mode: 0o755 });
}

Deno.test("compiled mode works under deno run", async (test) => {
  await withExecutable(writeWrapper, async (executable) => {
    await runNodes(test, executable);

    await test.step("an executor that runs SQL can only read files and check the free space", async () => {
      const http = freePorts(2);
      const args = [
        "serve",
        "--data",
        "other",
        "--http",
        `127.0.0.1:${http}`,
        "--raft",
        `127.0.0.1:${http + 1}`,
      ];
      const command = () => executable.command(args, { PRINT_PERMISSIONS: "1" });
      const { child, printed } = await startUntil({ ...executable, command }, args, /granted: .*\./);
      child.kill("SIGTERM");
      await child.status;
      assert.match(printed, /granted: read,statfs\./);
    });

    await test.step("an executor exits if its heap exceeds the limit", async () => {
      const port = freePorts(2);
      const [http, raft] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
      const args = ["serve", "--data=heap", `--http=${http}`, `--raft=${raft}`, "--memory=512MiB"];
      await using child = executable.command(args, { FILL_HEAP: "1" }).spawn();
      let log = "";
      child.stderr.pipeTo(new WritableStream({ write: (chunk) => void (log += text.decode(chunk)) }));
      await eventually("an executor is replaced", async () => {
        await call(`http://${http}`, "execute", "CREATE TABLE IF NOT EXISTS t (a)").catch(() => {});
        return /executor_heap_exceeded [^]*executor_replaced .*ended with code 1/.test(log);
      });
    });

    await test.step("deploying a Deno project asks for Deno and leaves no files behind", async () => {
      const [project, temporary] = ["project", "temporary"].map((name) =>
        `${executable.workDirectory}/${name}`
      );
      for (const directory of [project!, temporary!]) await Deno.mkdir(directory);
      await Deno.writeTextFile(`${project}/deno.json`, "{}");
      await Deno.copyFile(new URL("../support/orders.ts", import.meta.url), `${project}/orders.ts`);
      const args = [
        "deploy",
        "--url",
        `http://127.0.0.1:${freePorts(1)}`,
        "project/orders.ts",
        "--database",
        "main",
      ];
      const { stderr } = await executable.command(args, { TMPDIR: temporary! }).output();
      assert.match(text.decode(stderr), /needs `deno` on the PATH/);
      assert.deepEqual([...Deno.readDirSync(temporary!)], []);
    });
  });
});

/** Whether `deno compile` can run without a download. Running it once puts the base binary in Deno's cache. */
const HAS_BASE = Deno.env.has("DENORT_BIN") ||
  existsSync(`${await denoDirectory()}/dl/release/v${Deno.version.deno}/denort-${Deno.build.target}.zip`);

Deno.test("the binary from deno compile runs in an empty directory", { ignore: !HAS_BASE }, async (test) => {
  await withExecutable(
    (path) => compileExecutable(ownTarget(), path),
    (executable) => runNodes(test, executable),
  );
});

Deno.test("a cross-built macOS executable contains a signed Deno for that platform", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-macos-" });
  try {
    const outputPath = `${directory}/walraft`;
    await buildExecutable({ entryPath: ENTRY, outputPath, target: "macos-arm64", compressionLevel: 1 });
    const script =
      `tail -c +$(sed -n 's/^payload_offset=//p;/^$/q' walraft) walraft | gzip -dc | tar -xof - deno`;
    const { success } = await new Deno.Command("sh", { args: ["-c", script], cwd: directory }).output();
    assert.ok(success);
    const { processor, isSigned } = readMachO(await Deno.readFile(`${directory}/deno`));
    assert.deepEqual({ processor, isSigned }, { processor: ARM64, isSigned: true });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

const MACH_O_64 = 0xfeedfacf;
const ARM64 = 0x0100000c;
const LC_CODE_SIGNATURE = 0x1d;

/**
 * Parses a Mach-O header: magic at byte 0, CPU type at 4 and load command count at 16. The load commands
 * start at byte 32, each with its type and size.
 */
function readMachO(bytes: Uint8Array<ArrayBuffer>): { processor: number; isSigned: boolean } {
  const head = new DataView(bytes.buffer);
  assert.equal(head.getUint32(0, true), MACH_O_64);
  const commands = new Set<number>();
  for (let at = 32, left = head.getUint32(16, true); left > 0; left--, at += head.getUint32(at + 4, true)) {
    commands.add(head.getUint32(at, true));
  }
  return { processor: head.getUint32(4, true), isSigned: commands.has(LC_CODE_SIGNATURE) };
}
