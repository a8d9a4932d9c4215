import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { SetupDirectory } from "../../../tests/support/setup_directory.ts";
import { runCommandLine } from "../command_line.ts";
import { ReaderGone } from "../terminal/output.ts";

const ARCHIVE_KEY = `${"A".repeat(43)}=\n`;

async function assertRejected(files: SetupDirectory, options: string, reason: RegExp): Promise<void> {
  const before = files.snapshot();
  const { code, err } = await files.tryInit(options);
  notEqual(code, 0, options);
  match(err, reason);
  deepEqual(files.snapshot(), before);
}

Deno.test("init writes a complete directory for each node, without the CA's key", async () => {
  using files = new SetupDirectory();
  const printed = await files.init(
    "--host 10.0.0.1,DB.example.,[FD00:0::3] --listen mysql=0.0.0.0:3306 --retain 1d",
  );
  match(
    printed,
    /^Created a new CA[^]*node-3'? '\[fd00::3\]:'\n {2}ssh -t fd00::3 sudo walraft install node-3/,
  );
  deepEqual(files.json("prod/node-3/walraft.json"), {
    data: "data",
    http: "[::]:4001",
    raft: "[::]:7001",
    listen: ["mysql=[::]:3306"],
    "advertise-http": "[fd00::3]:4001",
    "advertise-raft": "[fd00::3]:7001",
    advertise: ["mysql=[fd00::3]:3306"],
    join: ["10.0.0.1:7001", "db.example:7001", "[fd00::3]:7001"],
    "token-file": "token",
    "raft-tls": ".",
    "tls-cert": "cert.pem",
    "tls-key": "key.pem",
    "tls-ca": "ca.pem",
    retain: "1d",
  });
  equal(
    files.json("prod/client.json").url,
    "https://10.0.0.1:4001,https://db.example:4001,https://[fd00::3]:4001",
  );
  equal(files.read("prod/node-2/token"), files.read("prod/token"));
  const before = files.snapshot();
  const holders = Object.keys(before).filter((path) => before[path]!.includes(files.read("prod/ca-key.pem")));
  deepEqual(holders, ["prod/ca-key.pem"]);
  for (const path of ["token", "node-1/token", "node-1/key.pem"]) equal(files.mode(`prod/${path}`), 0o600);
  doesNotMatch(await files.init("--host fd00::3,db.example"), /created|updated|warning/i);
  deepEqual(files.snapshot(), before);
});

Deno.test("init adds a node with the first node's shared options and files, and keeps every secret", async () => {
  using files = new SetupDirectory();
  files.write("key", ARCHIVE_KEY);
  const options = "--archive s3://backups --archive-key-file ~/key --weight 1 --listen mysql=0.0.0.0:3306";
  match(await files.init(`--host 127.0.0.1 ${options}`), /AWS_ACCESS_KEY_ID/);
  equal(files.json("prod/node-1/walraft.json").bootstrap, true);
  files.write("prod/archive.env", "A=1\n");
  match(await files.init(""), /node-1 \(127.0.0.1\): updated/);
  files.edit("prod/node-1/walraft.json", { slow: "2s", readers: 3 });
  const before = files.snapshot();
  doesNotMatch(await files.init("--host 127.0.0.2 --slow 5s"), /AWS_ACCESS_KEY_ID|install node-1/);
  const after = files.snapshot();
  for (const path in before) if (!path.endsWith(".json")) equal(after[path], before[path], path);
  const first = files.json("prod/node-1/walraft.json");
  deepEqual(
    [first.bootstrap, first.slow, first.join],
    [undefined, "2s", [
      "127.0.0.1:7001",
      "127.0.0.2:7001",
    ]],
  );
  const second = files.json("prod/node-2/walraft.json");
  deepEqual([second.http, second.listen], ["127.0.0.2:4001", ["mysql=127.0.0.2:3306"]]);
  deepEqual([second.weight, second.readers, second["slow-ms"]], [undefined, 3, 5_000]);
  equal(files.read("prod/node-2/archive-key-file"), ARCHIVE_KEY);
  files.write("prod/archive.env", "A=2\n");
  match(await files.init(""), /warning: kept .*node-2\/archive.env/);
  equal(files.read("prod/node-2/archive.env"), "A=1\n");
  files.write("key", `B${ARCHIVE_KEY.slice(1)}`);
  await assertRejected(files, "--host 127.0.0.1 --archive-key-file ~/key", /never replaces a secret/);
  await assertRejected(files, "--token other", /never replaces a secret/);
  await assertRejected(files, "--memory 1GiB", /name each node/);
});

Deno.test("init rejects invalid input before it writes anything", async () => {
  using files = new SetupDirectory();
  for (
    const host of [
      "a:4001",
      "https://a",
      "*.a",
      "0.0.0.0",
      "::",
      "10.0.1",
      "10.0.0.256",
      "a..b",
      "fe80::1%eth0",
    ]
  ) {
    await assertRejected(files, `--host ${host}`, /one machine's name or IP address/);
  }
  const cases = {
    "": /Missing option --host/,
    "--host a,A": /twice/,
    "--host a,localhost": /cannot reach it/,
    "--host a --bootstrap": /Cannot use --bootstrap/,
    "--host a --data here": /absolute path/,
    "--host a,b --http a:4001": /for the node at b/,
    "--host a --raft 0.0.0.0:4001": /different ports/,
    "--host a --listen pg=0.0.0.0:5432": /--listen supports/,
    "--host a --heartbeat 5s": /twice the heartbeat/,
    "--host a,b --role spare": /initial nodes/,
    "--host a --tls-cert /dev/null": /both --tls-cert and --tls-key/,
  };
  for (const [options, reason] of Object.entries(cases)) await assertRejected(files, options, reason);
});

Deno.test("init completes an interrupted run, but never recreates a cluster's lost files", async () => {
  using files = new SetupDirectory();
  await files.init("--host a,b");
  const paths = Object.keys(files.snapshot()).sort();
  for (const path of ["node-1/cert.pem", "node-1/walraft.json", "node-2"]) files.remove(`prod/${path}`);
  files.write("prod/node-1/cert.pem.walraft-new", "partial");
  await assertRejected(files, "--host c", /Cannot find the cluster's options/);
  await files.init("--host b,a");
  deepEqual(Object.keys(files.snapshot()).sort(), paths);
  equal(files.json("prod/node-1/walraft.json")["advertise-raft"], "a:7001");
  for (const name of ["token", "ca.pem", "ca-key.pem", "nodes.json", "node-1/key.pem"]) {
    const text = files.read(`prod/${name}`);
    files.remove(`prod/${name}`);
    await assertRejected(files, "--host c", /is missing/);
    files.write(`prod/${name}`, text);
  }
  files.write("prod/node-1/cert.pem", files.read("prod/node-2/cert.pem"));
  await assertRejected(files, "", /not valid for a/);
});

Deno.test("init reads version 1 of nodes.json, and never reuses a removed node's name", async () => {
  using files = new SetupDirectory();
  await files.init("--host a,b");
  const golden = Deno.readTextFileSync(
    new URL("../../../tests/formats/v12/init_nodes.json", import.meta.url),
  );
  files.write("prod/nodes.json", golden);
  await files.init("");
  equal(files.read("prod/nodes.json"), golden);
  match(await files.init("--host b"), /node-3 \(b\): created/);
  for (const change of [{ version: 2 }, { version: 1, nodes: { "node-2": null } }]) {
    files.edit("prod/nodes.json", change);
    await assertRejected(files, "", /must have version 1 and list every node/);
  }
});

Deno.test("concurrent runs of init share one CA", async () => {
  using files = new SetupDirectory();
  await Promise.all([files.init("--host a"), files.init("--host b")]);
  const { publicKey } = new X509Certificate(files.read("prod/ca.pem"));
  for (const n of [1, 2]) ok(new X509Certificate(files.read(`prod/node-${n}/cert.pem`)).verify(publicKey));
});

Deno.test("init takes an admin token only from a flag", async () => {
  using files = new SetupDirectory();
  const context = capturedContext({ environment: { WALRAFT_TOKEN: "of-another-cluster" } });
  equal(await runCommandLine(["init", `${files.root}/other`, "--host", "a"], context), 0);
  match(context.output.err, /ignored WALRAFT_TOKEN/);
  match(files.read("other/token"), /^[\da-f]{64}\n$/);
  await files.init("--host a --token-file ~/other/token");
  equal(files.read("prod/node-1/token"), files.read("other/token"));
  doesNotMatch(await files.init("--config ~/prod/client.json"), /warning/);
});

Deno.test("init finishes even if its output pipe is closed", async () => {
  using files = new SetupDirectory();
  const context = capturedContext();
  context.output.stdout = (): never => {
    throw new ReaderGone();
  };
  await runCommandLine(["init", `${files.root}/prod`, "--host", "a"], context);
  equal(files.json("prod/client.json").url, "https://a:4001");
});

Deno.test("init changes only the named node's options, and makes a store's path absolute", async () => {
  using files = new SetupDirectory();
  await files.init("--host a,b --token same");
  files.edit("prod/node-2/walraft.json", { weight: 2 });
  await files.init("--host b --token same --archive backups");
  const { weight, archive } = files.json("prod/node-2/walraft.json");
  deepEqual([weight, archive], [2, `${Deno.cwd()}/backups`]);
  equal(files.json("prod/node-1/walraft.json").archive, undefined);
  doesNotMatch(await files.init("--host c"), /warning/);
});
