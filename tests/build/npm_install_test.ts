/**
 * Tests the npm launcher with this machine's Node and npm. `npm_versions_soak.ts` tests each documented
 * installation method.
 */
import assert from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { lacksFuse } from "../mount/mount_process.ts";
import { freePorts } from "../support/free_ports.ts";
import { checkDebuggerSignal } from "./debugger_signal.ts";
import { checkFirstStart } from "./first_start.ts";
import { checkLaunchedMount } from "./launched_mount.ts";
import { copyOfRepository, NewUser, run, until, versionOf } from "./new_user.ts";
import { untilRunsInline } from "./runs_inline.ts";

const WRITE = `
import { connect } from "walraft";
const db = connect(process.argv[2]).database("main");
await db.execute("CREATE TABLE t AS SELECT 42 AS a");
console.log((await db.first("SELECT a FROM t")).a);
`;

Deno.test(
  "walraft installs and runs with only npm",
  { ignore: Deno.build.os !== "linux" },
  async (test) => {
    await using user = await NewUser.create();
    const copy = await copyOfRepository(user);
    const project = `${user.directory}/project`;
    await Deno.mkdir(project);
    const walraft = `${project}/node_modules/.bin/walraft`;
    const version = await versionOf(user, copy);

    await test.step("concurrent first runs build a clone whose build script was skipped", async () => {
      await user.run("npm", ["install", "--ignore-scripts", copy], project);
      // Deno's download must not depend on the links in node_modules/.bin.
      const env = { npm_config_bin_links: "false" };
      const outputs = await Promise.all([1, 2].map(() => user.run(walraft, ["--version"], project, env)));
      assert.deepEqual(outputs, [version, version]);
      const later = await run(walraft, ["--version"], { cwd: project, env: user.env });
      assert.deepEqual(later, { code: 0, out: version, err: "" });
    });
    await test.step("a node that is the first run fits its memory budget", async () => {
      await Deno.remove(`${user.env.HOME}/.cache/walraft/deno_dir`, { recursive: true });
      const options = {
        cwd: project,
        env: user.env,
        clearEnv: true,
        stdout: "piped",
        stderr: "piped",
      } as const;
      await checkFirstStart((args) => new Deno.Command(walraft, { args, ...options }));
    });
    await test.step("a node serves the package's client and exits with its launcher", async () => {
      await Deno.writeTextFile(`${project}/write.mjs`, WRITE);
      for (const signal of ["SIGTERM", "SIGKILL"] as const) {
        await serveUntil(
          signal,
          user,
          walraft,
          project,
        );
      }
    });
    await test.step("a node starts executors while its package is being replaced", () =>
      survivesUpgrade(user, walraft, copy));
    await test.step({
      name: "SIGUSR1 affects no process of a node",
      ignore: Deno.build.os !== "linux",
      fn: () => checkDebuggerSignal(walraft, user.env),
    });
    await test.step("standard input and exit codes pass through", () => passThrough(user, walraft));
    await test.step({
      name: "mount: the command gets the caller's environment, and dies with the launcher",
      ignore: await lacksFuse(),
      fn: () => checkLaunchedMount(walraft, user.env),
    });
    await test.step("the demo serves the console and kills its leader on a keypress", () =>
      demo(user, walraft));
    await test.step("an unsupported environment gets a one-line error with a fix", () =>
      rejections(user, walraft));
    await test.step("the build is repeated only if its sources or its output changed", () =>
      rebuilds(user, copy));
    await test.step("a failed first-run build reports the cause", () => failedBuilds(user, walraft, copy));
  },
);

/**
 * Runs the demo in a pseudo-terminal created by `script`, and uses `stty` to check that the demo restores the
 * terminal settings.
 */
async function demo(user: NewUser, walraft: string): Promise<void> {
  const port = freePorts(6);
  const command = `${walraft} demo --http-port ${port} --raft-port ${port + 3}; echo code $?; stty -a`;
  const options = { cwd: user.directory, env: { ...user.env, TERM: "dumb" }, clearEnv: true } as const;
  const piped = { stdin: "piped", stdout: "piped" } as const;
  const terminal = new Deno.Command("script", { args: ["-qc", command, "/dev/null"], ...options, ...piped })
    .spawn();
  let printed = "";
  const reading = (async () => {
    for await (const text of terminal.stdout.pipeThrough(new TextDecoderStream())) printed += text;
  })();
  const keys = terminal.stdin.getWriter();
  await until(() => /^Press k to kill the leader/m.test(printed), () => printed);
  const [, page = ""] = /^Web console: (\S+)/m.exec(printed) ?? [];
  assert.match(await (await fetch(page)).text(), /<script/);
  await keys.write(new TextEncoder().encode("k"));
  await until(
    () => /Killed the leader, .*; the next write took \d+ ms[^]* is back/.test(printed),
    () => printed,
  );
  await keys.write(new TextEncoder().encode("\x03"));
  await reading;
  assert.match(printed, /^code 0\r$[^]* icanon [^]* echo /m);
  await keys.close();
  await terminal.status;
  await user.untilAlone();
}

/**
 * Checks the launcher's errors in four cases: no network, Windows, musl Linux and an old Node.js. The test simulates
 * the last three by patching `process`.
 */
async function rejections(user: NewUser, walraft: string): Promise<void> {
  const home = `${user.directory}/second-home`;
  await Deno.mkdir(home);
  const env = { ...user.env, HOME: home, npm_config_offline: "true", npm_config_cache: `${home}/.npm` };
  const windows = `Object.defineProperty(process, "platform", { value: "win32" })`;
  const alpine = `process.report.getReport = () => ({ header: {} })`;
  for (
    const [change, sentence] of [
      [
        "",
        /^walraft: Cannot download Deno [\d.]+ from npm: the first run needs network access; retry when .*\)$/,
      ],
      [windows, /^walraft: Cannot run natively on Windows yet; install walraft in WSL/],
      [alpine, /^walraft: Cannot run on this Linux system: Deno needs glibc/],
      ["delete process.execve", /^walraft: Cannot run on Node\.js [\d.]+; install Node\.js 26 or later$/],
    ] as const
  ) {
    const args = ["--import", `data:text/javascript,${encodeURIComponent(change)}`, walraft, "--version"];
    const { code, err } = await run("node", args, { cwd: user.directory, env });
    const lines = err.trimEnd().split("\n");
    assert.match(lines.at(-1) ?? "", sentence);
    assert.deepEqual([code, lines.filter((line) => !line.startsWith("walraft: "))], [70, []]);
  }
}

async function rebuilds(user: NewUser, copy: string): Promise<void> {
  const script = `${copy}/net/cli/packaging/build_package.ts`;
  const build = () => run(Deno.execPath(), ["run", "-A", script, "--folder"], { cwd: copy, env: user.env });
  const launch = `${copy}/dist/npm/program/launch.json`;
  const built = await Deno.readTextFile(launch);
  await Deno.utime(launch, 0, 0);
  assert.equal((await build()).code, 0);
  assert.equal((await Deno.stat(launch)).mtime?.getTime(), 0, "an up-to-date build was replaced");

  // The change is hidden from Git, so that the program's version stays the same. The build fails early.
  const source = "net/client/mod.ts";
  const text = await Deno.readTextFile(`${copy}/${source}`);
  await user.run("git", ["update-index", "--assume-unchanged", source], copy);
  await Deno.writeTextFile(`${copy}/${source}`, `${text}export const broken: number = "";\n`);
  assert.match((await build()).err, /Cannot compile the client/);
  await Deno.writeTextFile(`${copy}/${source}`, text);

  await Deno.writeTextFile(launch, "corrupt");
  assert.equal((await build()).code, 0);
  assert.equal(await Deno.readTextFile(launch), built);
}

async function failedBuilds(user: NewUser, walraft: string, copy: string): Promise<void> {
  const fails = async (message: RegExp) => {
    const { code, out, err } = await run(walraft, ["--version"], { cwd: user.directory, env: user.env });
    assert.deepEqual([code, out], [70, ""]);
    assert.match(err, message);
  };
  const script = `${copy}/net/cli/packaging/build_package.ts`;
  await Deno.remove(`${copy}/dist`, { recursive: true });
  await Deno.writeTextFile(script, `throw new Error("broken build");`);
  await fails(/Cannot build the program \(exit code 1\).*npm run prepare[^]*broken build/);
  // Simulate an installation from a Git URL. A package that is installed this way contains no source code.
  await Deno.remove(script);
  await fails(/Reinstall it with --ignore-scripts=false/);
}

/** Starts a node with the installed command and waits until it is ready. */
async function startNode(user: NewUser, walraft: string, data: string, more: readonly string[] = []) {
  const port = freePorts(2);
  const url = `http://127.0.0.1:${port}`;
  const args = ["serve", "--data", data, "--http", `127.0.0.1:${port}`, "--raft", `127.0.0.1:${port + 1}`];
  const node = new Deno.Command(walraft, {
    args: [...args, ...more],
    cwd: user.directory,
    env: user.env,
    clearEnv: true,
    stdin: "piped",
    stdout: "null",
    stderr: "null",
  }).spawn();
  await until(
    () => fetch(`${url}/readyz`).then((response) => response.text().then(() => response.ok), () => false),
    () => url,
  );
  return { node, url };
}

async function survivesUpgrade(user: NewUser, walraft: string, copy: string): Promise<void> {
  const { node, url } = await startNode(user, walraft, "upgraded");
  const db = connect(url, { database: "main", socket: false });
  await db.execute("CREATE TABLE t (a)");
  await Deno.rename(`${copy}/dist`, `${copy}/dist.old`);
  try {
    await db.checkpoint({ mode: "full" });
    assert.match(await (await fetch(`${url}/console/console.css`)).text(), /color/);
  } finally {
    await Deno.rename(`${copy}/dist.old`, `${copy}/dist`);
    node.kill();
    await node.stdin.close();
  }
  assert.equal((await node.status).code, 0);
}

async function serveUntil(
  signal: Deno.Signal,
  user: NewUser,
  walraft: string,
  project: string,
): Promise<void> {
  const { node, url } = await startNode(user, walraft, signal);
  assert.equal(await user.run("node", ["write.mjs", url], project), "42\n");
  assert.ok(user.processes().length > 1, "expected the node and at least one executor");
  await untilRunsInline(url);
  node.kill(signal);
  const { code, signal: endedBy } = await node.status;
  assert.deepEqual([code, endedBy], signal === "SIGTERM" ? [0, null] : [137, "SIGKILL"]);
  await user.untilAlone();
  await node.stdin.close().catch(() => {});
}

async function passThrough(user: NewUser, walraft: string): Promise<void> {
  const options = { cwd: user.directory, env: user.env };
  assert.equal((await run(walraft, ["verify", "--data", "none"], options)).code, 1);
  assert.equal((await run(walraft, ["no-such-command"], options)).code, 2);
  const { node, url } = await startNode(user, walraft, "input", ["--exit-with-parent"]);
  const input = "CREATE TABLE t (a); INSERT INTO t VALUES (7); SELECT a + 1 AS b FROM t;";
  const shell = await run(walraft, ["shell", "--url", url, "--mode", "csv"], { ...options, input });
  assert.deepEqual([shell.code, shell.out.trim().split(/\s+/)], [0, ["b", "8"]], shell.err);
  await node.stdin.close();
  assert.equal((await node.status).code, 0);
}
