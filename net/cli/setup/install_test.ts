/** Installs into a temporary directory. `.ci/recipes/cluster` runs the command under real systemd. */
import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { runCommand } from "../../../tests/support/run_command.ts";
import { SetupDirectory } from "../../../tests/support/setup_directory.ts";
import type { InstallOptions } from "./install.ts";
import type { Machine } from "./machine.ts";
import { runInstall } from "./run_install.ts";

const CONFIG = "prod/node-1/walraft.json";
const UNIT = "etc/systemd/system/walraft.service";

class ScriptedMachine extends SetupDirectory implements Machine {
  /** The commands that changed the system. */
  readonly changes: string[] = [];
  /** Matches the commands that fail. */
  failing = /^$/;

  static async create(): Promise<ScriptedMachine> {
    const machine = new ScriptedMachine();
    await machine.init("--host 127.0.0.1,127.0.0.2 --archive s3://backups");
    machine.edit(CONFIG, { http: "127.0.0.1:0", raft: "localhost:0" });
    machine.write("prod/node-1/archive.env", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY='b'\n");
    for (const path of ["program", "run/systemd/system/x", "etc/systemd/system/x"]) machine.write(path, "v1");
    return machine;
  }

  run(...words: string[]): ReturnType<Machine["run"]> {
    const line = words.join(" ");
    const hasRun = (text: string): boolean => this.changes.some((change) => change.includes(text));
    const fails = this.failing.test(line) || /^getent \w/.test(line) && !hasRun("useradd") ||
      line.includes("is-active") && !hasRun("restart");
    if (fails) return Promise.resolve({ code: 127, text: "failed" });
    if (/^useradd --system|^systemctl (enable|restart|stop)/.test(line)) this.changes.push(line);
    const { uid, gid } = Deno.statSync(this.root);
    return Promise.resolve({
      code: 0,
      text: line === "id -u" ? "0" : `walraft:x:${uid}:${gid}::${this.root}:`,
    });
  }

  isListening = (): Promise<boolean> => Promise.resolve(!this.failing.test("listening"));
  sleep = (): Promise<void> => Promise.resolve();

  async install({ dir = "prod/node-1", dryRun = false, replace = false }: Partial<InstallOptions> = {}) {
    const context = capturedContext({ selfCommand: [`${this.root}/program`] });
    await runInstall({ dir: `${this.root}/${dir}`, dryRun, replace }, context, this);
    return context.output.out + context.output.err;
  }

  async assertRejected(reason: RegExp, options?: Partial<InstallOptions>): Promise<void> {
    const before = [this.snapshot(), this.changes.length];
    await rejects(this.install(options), reason);
    deepEqual([this.snapshot(), this.changes.length], before);
  }
}

Deno.test("install takes the steps that --dry-run lists, and is safe to repeat", async () => {
  using machine = await ScriptedMachine.create();
  const before = machine.snapshot();
  const listed = await machine.install({ dryRun: true });
  deepEqual([machine.snapshot(), machine.changes], [before, []]);
  equal((await machine.install()).replace(/The node is running.*\n/, ""), listed.replaceAll("would ", ""));
  for (const name of ["token", "key.pem", "archive.env"]) equal(machine.mode(`etc/walraft/${name}`), 0o600);
  equal(machine.mode("usr/local/bin/walraft"), 0o755);
  equal(machine.mode("var/lib/walraft"), 0o700);
  equal(machine.json("etc/walraft/walraft.json")["token-file"], `${machine.root}/etc/walraft/token`);
  match(
    machine.read(UNIT),
    /^ExecStart=.*bin\/walraft"? serve .*etc\/walraft\/walraft.json"?\nEnvironmentFile=/m,
  );

  machine.write("var/lib/walraft/node.json", "data");
  const installed = machine.snapshot();
  for (const dir of ["prod/node-1", "etc/walraft"]) {
    match(await machine.install({ dir }), /^keep walraft.service/);
  }
  Deno.chmodSync(`${machine.root}/etc/walraft/token`, 0o644);
  await machine.install();
  deepEqual(machine.snapshot(), installed);
});

Deno.test("install replaces files only with --replace, and never restarts a running member", async () => {
  using machine = await ScriptedMachine.create();
  await machine.install();
  machine.write("var/lib/walraft/node.json", '{ "state": "member" }');
  await runCommand("certs", `${machine.root}/prod`, "node-1");
  await machine.assertRejected(/key.pem exists and differs.*\n.*cert.pem exists and differs/);
  doesNotMatch(await machine.install({ replace: true }), /restart/);
  equal(machine.read("etc/walraft/cert.pem"), machine.read("prod/node-1/cert.pem"));
  machine.write("program", "v2");
  match(await machine.install({ replace: true }), /apply at the next start/);
  equal(machine.changes.filter((line) => line.includes("restart")).length, 1);
});

Deno.test("install never separates a node from its data, even with --replace", async () => {
  using machine = await ScriptedMachine.create();
  await machine.install();
  machine.write("var/lib/walraft/node.json", "data");
  await machine.assertRejected(/holds the data of node-1/, { dir: "prod/node-2", replace: true });
  await runCommand("init", `${machine.root}/staging`, "--host", "127.0.0.1");
  await machine.assertRejected(/may be for another cluster/, { dir: "staging/node-1", replace: true });
  machine.edit(CONFIG, { data: `${machine.root}/elsewhere` });
  await machine.assertRejected(/lib\/walraft holds a node's data/, { replace: true });
  machine.write("by hand/node.json", "data");
  machine.write(UNIT, `ExecStart=walraft serve "--data=${machine.root}/by hand"`);
  await machine.assertRejected(/by hand holds a node's data/, { replace: true });
});

Deno.test("install changes nothing if a check fails", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const cases: [RegExp, (machine: ScriptedMachine) => unknown, RegExp?][] = [
    [/has no walraft.json/, (m) => m.remove(CONFIG)],
    [/Unknown key "memroy"/, (m) => m.edit(CONFIG, { memroy: "1GiB" })],
    [/use an absolute path/, (m) => m.edit(CONFIG, { archive: "backups" })],
    [/it is outside/, (m) => m.edit(CONFIG, { "token-file": "../token" })],
    [/--jwt-key-file/, (m) => m.edit(CONFIG, { "jwt-key-file": "token" })],
    [/it is in use/, (m) => m.edit(CONFIG, { raft: `127.0.0.1:${listener.addr.port}` })],
    [/does not match/, (m) => m.write("prod/node-1/key.pem", m.read("prod/node-2/key.pem"))],
    [/no valid chain/, (m) => m.write("prod/node-1/ca.pem", m.read("prod/node-2/cert.pem"))],
    [/no credentials were found/, (m) => m.remove("prod/node-1/archive.env")],
    [/"export" lines/, (m) => m.write("prod/node-1/archive.env", "export A=1")],
    [/holds a node's data/, (m) => m.write("prod/node-1/data/node.json", "")],
    [/not a directory/, (m) => m.write("var/lib/walraft", "")],
    [/not a regular file/, (m) => m.write("etc/walraft/token/x", "")],
    [/does not run systemd.* serve --config/, (m) => m.remove("run")],
    [/chown -R/, (m) => m.write("var/lib/walraft/node.json", ""), /-w .*node.json/],
    [/cannot read/, (m) => m.edit(CONFIG, { "token-file": `${m.root}/prod/token` }), /test -r/],
    [/cannot enter/, () => {}, /test -x/],
    [/is read-only/, () => {}, /^test -w/],
    [/needs root/, () => {}, /^id/],
    [/gzip is missing/, () => {}, /^gzip/],
  ];
  for (const [reason, prepare, failing = /^$/] of cases) {
    using machine = await ScriptedMachine.create();
    prepare(machine);
    machine.failing = failing;
    await machine.assertRejected(reason, { replace: true });
  }
});

Deno.test("install reports a failed step or start, and a rerun finishes", async () => {
  for (const failing of [/^useradd --system/, /daemon-reload/, /is-active/, /^listening/]) {
    using machine = await ScriptedMachine.create();
    machine.failing = failing;
    await rejects(machine.install(), /install again|did not start/);
    machine.failing = /^$/;
    match(await machine.install(), /The node is running/);
  }
});

Deno.test("install takes over an empty data directory, and needs no keys without a bucket", async () => {
  using machine = await ScriptedMachine.create();
  machine.edit(CONFIG, { archive: undefined });
  machine.remove("prod/node-1/archive.env");
  machine.write("var/lib/walraft/lost+found/x", "");
  machine.failing = /^runuser .* -w/;
  match(await machine.install(), /owner of the empty directory/);
});

Deno.test("install --replace accepts moved data, and another node's directory while there is no data", async () => {
  using machine = await ScriptedMachine.create();
  machine.write("var/lib/walraft/node.json", "data");
  await machine.assertRejected(/holds data from an unknown node/);
  await machine.install({ replace: true });
  machine.remove("var/lib/walraft/node.json");
  await machine.install({ dir: "prod/node-2", replace: true });
  equal(machine.read("etc/walraft/cert.pem"), machine.read("prod/node-2/cert.pem"));
});

Deno.test("install does nothing from source, or after Ctrl-C", async () => {
  using machine = await ScriptedMachine.create();
  const options = { dir: `${machine.root}/prod/node-1`, dryRun: false, replace: false };
  await rejects(runInstall(options, capturedContext(), machine), /deno task build/);
  const context = capturedContext({ selfCommand: [`${machine.root}/program`] });
  context.interrupt();
  await rejects(runInstall(options, context, machine), /SIGINT/);
  deepEqual(machine.changes, []);
});

Deno.test("install stops a node that has not joined a cluster before it replaces its files", async () => {
  using machine = await ScriptedMachine.create();
  doesNotMatch(await machine.install(), /^stop/m);
  machine.write("var/lib/walraft/node.json", '{ "state": "joining" }');
  doesNotMatch(await machine.install(), /^stop/m);
  match(await machine.install({ dir: "prod/node-2", replace: true }), /^stop [^]*\nenable and start/);
  deepEqual(machine.changes.slice(-3).map((line) => line.split(" ")[1]), ["stop", "enable", "restart"]);
  machine.write(UNIT, "# A unit of unknown origin may keep its data anywhere.");
  doesNotMatch(await machine.install({ replace: true }), /^stop/m);
});

Deno.test("install rejects the lines of archive.env that systemd would ignore or misread", async () => {
  using machine = await ScriptedMachine.create();
  const path = "prod/node-1/archive.env";
  const keys = machine.read(path);
  for (const line of ["AWS_REGION: x", "aws_region = x", "A=x # note", "A='x' # note", 'A="x', "A=x\\y"]) {
    machine.write(path, keys + line);
    await machine.assertRejected(/line 3 of .*archive.env/);
  }
  machine.write(path, `${keys}# note\r\n; note\n\r\nA = 'x\\ # "y'\r\nB="x y"\nC=x#$+/=\nno_proxy=`);
  await machine.install();
});

Deno.test("install accepts files with a byte order mark", async () => {
  using machine = await ScriptedMachine.create();
  for (const path of [CONFIG, "prod/node-1/archive.env"]) machine.write(path, `\ufeff${machine.read(path)}`);
  await machine.install();
  match(machine.read("etc/walraft/archive.env"), /^AWS_/);
});

Deno.test("install loses neither the options nor the data of a manual installation", async () => {
  using machine = await ScriptedMachine.create();
  const options = { replace: true };
  machine.write("old.json", JSON.stringify({ data: `${machine.root}/old`, memory: "2GiB", url: "unused" }));
  machine.write("old/node.json", "data");
  machine.write(
    UNIT,
    "# ExecStart=walraft serve --weight=2\nExecStart=deno run --config x main.ts serve --slow=1s \\\n" +
      `  --bootstrap --retain 1d --shutdown-delay=5s "--config=${machine.root}/old.json"\n`,
  );
  await machine.assertRejected(/old holds a node's data/, options);
  machine.edit(CONFIG, { data: `${machine.root}/old`, "slow-ms": 1000 });
  await machine.assertRejected(/lacks: "memory", "retain";/, options);
  machine.edit(CONFIG, { memory: "2GiB", retain: "1d" });
  machine.write(`${UNIT}.d/override.conf`, "[Service]\nExecStart=\nExecStart=walraft serve\n");
  await machine.assertRejected(/override.conf starts the node without/, options);
  machine.write(`${UNIT}.d/override.conf`, "[Service]\nNice=1\n");
  await machine.install(options);
  machine.edit(CONFIG, { retain: undefined });
  const command = `ExecStart=nice walraft serve --config ${machine.root}/etc/walraft/walraft.json`;
  machine.write(`${UNIT}.d/override.conf`, `[Service]\nExecStart=\n${command}\n`);
  await machine.install(options);
});

Deno.test("install rejects a renewal that omits the node's host", async () => {
  using machine = await ScriptedMachine.create();
  const renew = (hosts: string) => runCommand("certs", `${machine.root}/prod`, "node-1", "--host", hosts);
  for (const address of ["[fd00::4]:4001", "db1.test:4001", "a.db.test:4001"]) {
    machine.edit(CONFIG, { "advertise-http": address });
    await renew("balancer.test");
    await machine.assertRejected(/is not valid for (fd00::4|db1.test|a.db.test)/);
    await renew("balancer.test,fd00::4,DB1.test,*.db.test");
    await machine.install({ dryRun: true });
  }
});

Deno.test("install --dry-run also checks the node's directory on a machine without systemd", async () => {
  using machine = await ScriptedMachine.create();
  machine.remove("run");
  machine.write("prod/node-1/archive.env", "this is not an assignment\n");
  await machine.assertRejected(/does not run systemd.*\n +Cannot use line 1/, { dryRun: true });
  // Without an executable, there is no plan.
  machine.remove("program");
  await machine.assertRejected(/does not run systemd.*\n +Cannot use line 1/, { dryRun: true });
});
