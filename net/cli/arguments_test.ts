import assert from "node:assert/strict";
import { assertRejected, options, parse } from "../../tests/support/parsed_line.ts";
import { COMMANDS } from "./commands.ts";
import { SERVE } from "./node/serve.ts";
import { serveOptionsOf } from "../options/node/read_serve_options.ts";
import { CLUSTER } from "./cluster/cluster.ts";
import { SHELL } from "./shell/shell.ts";
import { STATUS } from "./admin/status.ts";
import { LOAD } from "./load/load.ts";
import { DEMO } from "./demo/demo.ts";
import { MEMBER } from "./admin/member.ts";

const SECRET = "s".repeat(32);

Deno.test("parseCommandLine() applies the serve defaults, so a single node needs only --data", () => {
  assert.deepEqual(options(SERVE, "serve --data d"), {
    dataDirectory: "d",
    http: { host: "127.0.0.1", port: 4001 },
    raft: { host: "127.0.0.1", port: 7001 },
    advertiseHttp: undefined,
    advertiseRaft: undefined,
    raftTls: undefined,
    listeners: [],
    tls: undefined,
    join: [],
    bootstrap: true,
    role: undefined,
    weight: undefined,
    failureDomain: undefined,
    exitWithParent: false,
    shutdownDelayMs: 0,
    disconnectsWhenIsolated: false,
    removedExitCode: 1,
    token: undefined,
    clusterSecrets: [],
    insecure: [],
    corsOrigin: [],
    createDatabases: true,
    mysqlSnapshotIsolation: true,
    electionTimeoutMs: 1000,
    heartbeatMs: 100,
    jwtKeyFile: undefined,
    leaseMs: 0,
    readers: undefined,
    processes: "auto",
    memory: undefined,
    retainMs: undefined,
    logBytes: 1_073_741_824,
    pagePatches: "auto",
    checkpointBytes: undefined,
    transactionBytes: undefined,
    checkpointAgeMs: 300_000,
    cacheBytes: 8_388_608,
    archive: undefined,
    archiveEveryMs: 10_000,
    archiveKeepMs: 2_592_000_000,
    archiveRequests: 20,
    archiveInstanceRole: false,
    fleet: undefined,
    fleetCa: undefined,
    fleetSkipCheck: false,
    engine: undefined,
    slowMs: 1_000,
    logLevel: "info",
    logFormat: "text",
  });
  assertRejected(/Missing option --data DIR \(or WALRAFT_DATA, or "data" in the config file\)/, "serve");
});

Deno.test("parseCommandLine() parses the serve flags", () => {
  const all = options(
    SERVE,
    "serve --data d --http [::1]:0 --raft localhost:7000 --advertise-http a:1 --advertise-raft b:2 --join x:1 y:2 --join z:3,w:4 " +
      `--token t --cluster-secret ${SECRET} --create-databases false --election-timeout-ms 500 --heartbeat-ms 50 --lease-ms 250 --readers 2 ` +
      "--retain 24h --log-bytes 256MiB --checkpoint-age 30s --checkpoint-bytes 2097152 --log-level debug --log-format json --exit-with-parent",
  );
  assert.deepEqual(all.http, { host: "::1", port: 0 });
  assert.deepEqual([all.join, all.bootstrap], [["x:1", "y:2", "z:3", "w:4"], false]);
  assert.deepEqual(
    [all.exitWithParent, all.createDatabases, all.logFormat, all.readers],
    [true, false, "json", 2],
  );
  assert.deepEqual([all.token, all.clusterSecrets, all.leaseMs], ["t", [SECRET], 250]);
  assert.deepEqual(
    [all.retainMs, all.logBytes, all.checkpointAgeMs, all.checkpointBytes],
    [86_400_000, 268_435_456, 30_000, 2_097_152],
  );
  assertRejected(/--bootstrap with --join/, "serve --data d --bootstrap --join a:1");
});

Deno.test("parseCommandLine() bootstraps by default only for a standalone node", () => {
  const { join, bootstrap } = options(SERVE, `serve --data d --cluster-secret ${SECRET}`);
  assert.deepEqual([join, bootstrap], [[], false]);
  assert.equal(options(SERVE, `serve --data d --cluster-secret ${SECRET} --bootstrap`).bootstrap, true);
  assert.equal(options(SERVE, "serve --data d --join a:1").bootstrap, false);
});

Deno.test("parseCommandLine() rejects unprotected listeners unless --insecure allows them", () => {
  const listeners = (line: string) => options(SERVE, `serve --data d ${line}`).listeners;
  const dqlite = { protocol: "dqlite", host: "127.0.0.1", port: 9001, advertised: "127.0.0.1:9001" };
  const other = { protocol: "other", host: "::1", port: 9002, advertised: "[::1]:9002" };
  assert.deepEqual(listeners("--listen dqlite=127.0.0.1:9001 --listen other=[::1]:9002"), [dqlite, other]);
  assert.deepEqual(
    listeners("--listen dqlite=0.0.0.0:9001 --insecure dqlite --advertise dqlite=db.example:9001"),
    [{ ...dqlite, host: "0.0.0.0", advertised: "db.example:9001" }],
  );
  assert.deepEqual(listeners("--listen dqlite=127.0.0.1:9001 --insecure dqlite --token t"), [dqlite]);
  const line = { protocol: "line", host: "10.0.0.1", port: 8888, advertised: "10.0.0.1:8888" };
  const tls = "--tls-cert a --tls-key b";
  assert.deepEqual(listeners(`--listen line=10.0.0.1:8888 --token t ${tls}`), [line]);
  const rejected: [RegExp, string][] = [
    [/line=10\.0\.0\.1:8888: .*set --token,/, `--listen line=10.0.0.1:8888 ${tls}`],
    [
      /line=10\.0\.0\.1:8888: .*would be unencrypted; .*--tls-cert and --tls-key /,
      "--listen line=10.0.0.1:8888 --token t",
    ],
    [/dqlite=10\.0\.0\.1:9001: .*would have full access/, "--listen dqlite=10.0.0.1:9001"],
    [
      /would have full access; .*or accept it with --insecure dqlite/,
      "--listen dqlite=127.0.0.1:9001 --token t",
    ],
    [
      /would have full access; set --tls-ca,/,
      "--listen dqlite=127.0.0.1:9001 --token t --tls-cert a --tls-key b",
    ],
    [/--insecure for mysql: there is no --listen/, "--insecure mysql"],
    [/with --insecure b/, "--listen a=10.0.0.1:1 b=10.0.0.1:2 --insecure a"],
    [/advertise 0\.0\.0\.0:9001 for .*--advertise dqlite=/, "--listen dqlite=0.0.0.0:9001 --insecure dqlite"],
    [/advertise 127\.0\.0\.1:0 for /, "--listen dqlite=127.0.0.1:0"],
    [/for mysql: there is no --listen/, "--listen dqlite=127.0.0.1:9001 --advertise mysql=db.example:9001"],
    [/must be PROTOCOL=HOST:PORT/, "--listen 127.0.0.1:9001"],
    [/once for each protocol/, "--listen dqlite=127.0.0.1:9001 dqlite=127.0.0.1:9002"],
  ];
  for (const [message, line] of rejected) assertRejected(message, `serve --data d ${line}`);
});

Deno.test("parseCommandLine() checks the --listen port range of a development cluster", () => {
  assert.deepEqual(
    [...options(CLUSTER, "cluster --data d --listen dqlite=127.0.0.1:9001").listen],
    [["dqlite", { host: "127.0.0.1", port: 9001 }]],
  );
  const rejected: [RegExp, string][] = [
    [/--raft-port 7001 with --listen dqlite 7003: the ports of 3 nodes overlap/, "dqlite=127.0.0.1:7003"],
    [/65534 for --listen: 3 nodes need ports up to 65536/, "dqlite=127.0.0.1:65534"],
    [/is local only/, "dqlite=0.0.0.0:9001"],
    [/with --insecure dqlite/, "dqlite=127.0.0.1:9001 --token t"],
  ];
  for (const [message, listen] of rejected) assertRejected(message, `cluster --data d --listen ${listen}`);
});

Deno.test("parseCommandLine() prefers flag, then environment, then file, then default", () => {
  const files = {
    "c.json": '{"data":"file","http":"127.0.0.1:1","raft":"127.0.0.1:2","log-level":"warn","nodes":5}',
  };
  const environment = {
    WALRAFT_CONFIG: "c.json",
    WALRAFT_DATA: "variable",
    WALRAFT_RAFT: "127.0.0.1:3",
    WALRAFT_HTTP: "",
  };
  const found = options(SERVE, "serve --data flag", environment, files);
  assert.deepEqual(
    [found.dataDirectory, found.raft.port, found.http.port, found.logLevel],
    ["flag", 3, 1, "warn"],
  );
  assert.equal(options(SERVE, "serve", environment, files).dataDirectory, "variable");
  assert.equal(options(SERVE, "serve --config c.json", {}, files).dataDirectory, "file");
  assert.equal(options(CLUSTER, "cluster", environment, files).nodes, 5);
});

Deno.test("parseCommandLine() reports errors in the config file", () => {
  const files = {
    "unknown.json": '{"dta":"d"}',
    "snake.json": '{"http_port":1}',
    "kind.json": '{"heartbeat-ms":"soon"}',
    "array.json": "[]",
    "broken.json": "{",
  };
  assertRejected(
    /Unknown key "dta" in the config file unknown.json$/,
    "serve --config unknown.json",
    {},
    files,
  );
  assertRejected(/"http_port".*did you mean "http-port"\?/, "serve --config snake.json", {}, files);
  assertRejected(
    /"soon" for "heartbeat-ms" in the config file: it must be a whole number/,
    "serve --config kind.json",
    {},
    files,
  );
  assertRejected(/one JSON object/, "serve --config array.json", {}, files);
  assertRejected(/Cannot parse the config file broken.json/, "serve --config broken.json", {}, files);
  assertRejected(
    /Cannot read the config file none.json: No such file/,
    "serve",
    { WALRAFT_CONFIG: "none.json" },
    files,
  );
});

Deno.test("parseCommandLine() reads secrets from files and never echoes them", () => {
  const files = { t: "from-file\n", empty: "\n", spaced: "two words", "c.json": '{"token":"from-config"}' };
  assert.equal(options(SERVE, "serve --data d --token-file t", {}, files).token, "from-file");
  assert.equal(options(SERVE, "serve --data d", { WALRAFT_TOKEN_FILE: "t" }, files).token, "from-file");
  assert.equal(
    options(SERVE, "serve --data d --token-file t", { WALRAFT_TOKEN: "weaker" }, files).token,
    "from-file",
  );
  assert.equal(
    options(SERVE, "serve --data d --config c.json", { WALRAFT_TOKEN: "stronger" }, files).token,
    "stronger",
  );
  assert.equal(options(STATUS, "status --token-file t", {}, files).token, "from-file");
  assertRejected(
    /--token with --token-file: specify only one/,
    "serve --data d --token x --token-file t",
    {},
    files,
  );
  assertRejected(/empty for --token-file: it must contain/, "serve --data d --token-file empty", {}, files);
  assertRejected(
    /Cannot read none for --cluster-secret-file/,
    "serve --data d --cluster-secret-file none",
    {},
    files,
  );
  assert.throws(
    () => parse("serve --data d --token-file spaced", {}, files),
    (error) => !String(error).includes("two words"),
  );
});

Deno.test("parseCommandLine() accepts several cluster secrets during rotation", () => {
  const [next, old] = [SECRET, "short"];
  const files = { s: `${next}\n${old}\n`, wrong: `${old}\n${next}\n` };
  const secrets = (line: string, environment = {}) =>
    options(SERVE, `serve --data d ${line}`, environment, files).clusterSecrets;
  assert.deepEqual(secrets("--cluster-secret-file s"), [next, old]);
  assert.deepEqual(secrets("", { WALRAFT_CLUSTER_SECRET: `${next} ${old}` }), [next, old]);
  assertRejected(/secret of 5 characters/, "serve --data d --cluster-secret-file wrong", {}, files);
});

Deno.test("parseCommandLine() rejects bucket options without an archive in a bucket", () => {
  const files = { key: `${"k".repeat(43)}=` };
  for (const option of ["--archive-instance-role", "--archive-kms-key id", "--archive-key-file key"]) {
    assertRejected(/Cannot use --archive-.* without an archive/, `serve --data d ${option}`, {}, files);
    assertRejected(/not a bucket/, `cluster --data d --archive old ${option}`, {}, files);
    assert.equal(
      options(SERVE, `serve --data d --archive s3://old ${option}`, {}, files).archive,
      "s3://old",
    );
  }
  assert.equal(options(SERVE, "serve --data d --archive-instance-role=false").archiveInstanceRole, false);
});

Deno.test("parseCommandLine() gives a node both tokens in a file, and a client the first", () => {
  const files = { two: "old\r\n\nnew\n", three: "a\nb\nc", spaced: "old new" };
  const { tokenFile } = options(SERVE, "serve --data d --token-file two", {}, files);
  assert.deepEqual(tokenFile, { path: "two", tokens: ["old", "new"] });
  assert.equal(options(STATUS, "status --token-file two", {}, files).token, "old");
  // This file is not on disk, so the nodes could not read it, as with a pipe.
  assertRejected(/two tokens.*regular file/, "cluster --data d --token-file two", {}, files);
  assertRejected(/3 lines, .* at most 2 tokens/, "serve --data d --token-file three", {}, files);
  assertRejected(/without spaces/, "serve --data d --token-file spaced", {}, files);
});

Deno.test("parseCommandLine() rejects a public address without a secret or an advertised address", () => {
  assertRejected(/Cannot listen on 0.0.0.0:4001 without --token/, "serve --data d --http 0.0.0.0:4001");
  assertRejected(
    /Cannot listen on 10.0.0.1:7001 without --cluster-secret/,
    "serve --data d --raft 10.0.0.1:7001",
  );
  const { raftTls, bootstrap } = options(SERVE, "serve --data d --raft 10.0.0.1:7001 --raft-tls tls");
  const files = { certificate: "tls/cert.pem", key: "tls/key.pem", authority: "tls/ca.pem" };
  assert.deepEqual([raftTls, bootstrap], [files, false]);
  assertRejected(
    /Cannot listen on \[::\]:4001 without --advertise-http/,
    "serve --data d --http [::]:4001 --token t",
  );
  assertRejected(
    /"0.0.0.0:1" for --advertise-raft: a wildcard address .* is not reachable/,
    "serve --data d --advertise-raft 0.0.0.0:1",
  );
  const open = "serve --data d --http 0.0.0.0:4001 --advertise-http db1:4001 --token t";
  assertRejected(
    /http=0\.0\.0\.0:4001: .*--tls-key \(see walraft certs --help\), or accept it with --insecure http/,
    open,
  );
  assert.equal(options(SERVE, `${open} --insecure http`).advertiseHttp, "db1:4001");
});

Deno.test("parseCommandLine() allows public listeners with TLS and authentication", () => {
  const files = "--tls-cert c --tls-key k";
  const open = `serve --data d --http 10.0.0.1:4001 --token t --listen dqlite=10.0.0.1:9001 ${files}`;
  const tls = { certificate: "c", key: "k", authority: "a" };
  assert.deepEqual(options(SERVE, `${open} --tls-ca a`, {}, { a: "" }).tls, tls);
  assertRejected(/Cannot read certs\/ca\.pem for WALRAFT_TLS_CA/, open, { WALRAFT_TLS_CA: "certs/ca.pem" });
  assertRejected(
    /dqlite=10\.0\.0\.1:9001: .*full access; set --tls-ca,/,
    open,
  );
  assertRejected(/without --token/, `serve --data d --http 10.0.0.1:4001 ${files}`);
  assertRejected(/both --tls-cert and --tls-key/, "serve --data d --tls-cert c");
});

Deno.test("parseCommandLine() rejects a short cluster secret and explains how to generate one", () => {
  for (const command of ["serve", "cluster"]) {
    assertRejected(
      /secret of 31 characters: .*openssl rand -hex 32.* above the old one/,
      `${command} --data d --cluster-secret ${SECRET.slice(1)}`,
    );
  }
});

Deno.test("parseCommandLine() accepts origins only in the form that browsers send", () => {
  const line = "--data d --cors-origin https://app.example --cors-origin http://localhost:5173";
  const origins = ["https://app.example", "http://localhost:5173"];
  assert.deepEqual(options(SERVE, `serve ${line}`).corsOrigin, origins);
  assert.deepEqual(options(CLUSTER, `cluster ${line}`).flags, [`--cors-origin=${origins}`]);
  for (
    const wrong of ["*", "app.example", "https://app.example/", "https://App.example", "http://a:80", "null"]
  ) {
    assertRejected(/for --cors-origin: it must be an origin/, `serve --data d --cors-origin ${wrong}`);
  }
});

Deno.test("parseCommandLine() accepts a count or auto for --processes", () => {
  const processes = (flags: string, WALRAFT_PROCESSES = ""): number | "auto" =>
    options(SERVE, `serve --data d${flags}`, { WALRAFT_PROCESSES }).processes;
  assert.deepEqual([processes(" --processes 0"), processes(" --processes=64")], [0, 64]);
  assert.deepEqual([processes("", "2"), processes(" --processes auto", "2")], [2, "auto"]);
  for (const wrong of ["65", "-1", "1.5", "Auto", "all", ""]) {
    assertRejected(
      /for --processes: it must be a whole number from 0 to 64, or "auto"$/,
      `serve --data d --processes=${wrong}`,
    );
  }
  assertRejected(/"all" for WALRAFT_PROCESSES/, "serve --data d", { WALRAFT_PROCESSES: "all" });
  assertRejected(/"auto" for --readers: .* from 1 to 256$/, "serve --data d --readers auto");
});

Deno.test("serveOptionsOf() rejects a fleet", () => {
  assert.throws(() => serveOptionsOf({ data: "d", fleet: "store" }), /--fleet in an embedded node/);
});

Deno.test("serveOptionsOf() gives an embedded node no serving processes", () => {
  assert.equal(serveOptionsOf({ data: "d" }).processes, 0);
  assert.throws(() => serveOptionsOf({ data: "d", processes: 2 }), /--processes 2 in an embedded node/);
});

Deno.test("parseCommandLine() validates option values", () => {
  assertRejected(/"4001" for --http: it must be HOST:PORT/, "serve --data d --http 4001");
  assertRejected(/"a:70000"/, "serve --data d --join a:70000");
  assertRejected(/"x" for --readers: it must be a whole number from 1 to 256/, "serve --data d --readers x");
  assertRejected(
    /"loud" for WALRAFT_LOG_LEVEL: it must be one of debug, info, warn, error/,
    "serve --data d",
    {
      WALRAFT_LOG_LEVEL: "loud",
    },
  );
  assertRejected(
    /"maybe" for --create-databases: it must be true or false/,
    "serve --data d --create-databases maybe",
  );
  assertRejected(/at least twice the heartbeat/, "serve --data d --heartbeat-ms 600");
  assertRejected(/at most half the timeout/, "serve --data d --lease-ms 400 --election-timeout-ms 700");
  assertRejected(/501/, "cluster --data d --lease-ms 501");
  assertRejected(/ports of 3 nodes overlap/, "cluster --data d --raft-port 4002");
  assertRejected(/need ports up to 65537/, "cluster --data d --http-port 65535");
});

Deno.test("parseCommandLine() reads durations and sizes from flags, variables and the config file", () => {
  const files = { "c.json": '{"retain":"7d","log-bytes":134217728}', "bare.json": '{"retain":24}' };
  const found = options(
    CLUSTER,
    "cluster --data d --config c.json",
    { WALRAFT_CHECKPOINT_AGE: "90m" },
    files,
  );
  assert.deepEqual(found.flags, ["--retain=7d", "--log-bytes=128MiB", "--checkpoint-age=90m"]);
  assertRejected(
    /^Cannot use "24" for --retain: it must be a duration from 0 to 3650d with a unit \(ms, s, m, h, d\), such as 30s or 24h$/,
    "serve --data d --retain 24",
  );
  assertRejected(
    /Cannot use 24 for "retain" in the config file: it must be a duration/,
    "serve --config bare.json",
    {},
    files,
  );
  assertRejected(
    /"500ms" for --checkpoint-age: it must be a duration from 1s to 30d/,
    "serve --data d --checkpoint-age 500ms",
  );
  assertRejected(
    /^Cannot use "1GB" for --log-bytes: it must be a size from 16MiB to 1TiB, in bytes or with a binary unit \(KiB, MiB, GiB, TiB\), such as 256MiB$/,
    "serve --data d --log-bytes 1GB",
  );
  assertRejected(/"15MiB" for WALRAFT_LOG_BYTES/, "serve --data d", { WALRAFT_LOG_BYTES: "15MiB" });
});

Deno.test("parseCommandLine() parses cluster, shell, status, load and demo", () => {
  const cluster = options(CLUSTER, "cluster --data d --nodes 5 --http-port 5001 --restart --token t");
  assert.deepEqual(
    [cluster.nodes, cluster.httpPort, cluster.raftPort, cluster.restart, cluster.token],
    [5, 5001, 7001, true, "t"],
  );
  const shell = options(SHELL, "shell --url a:1,b:2 -c SELECT --database db --mode csv");
  assert.deepEqual(shell, {
    databases: [],
    hasLevel: false,
    urls: ["a:1", "b:2"],
    token: undefined,
    authority: undefined,
    timeoutMs: 30_000,
    command: ["SELECT"],
    database: "db",
    guard: false,
    dryRun: false,
    mode: "csv",
    level: "linearizable",
    history: undefined,
    encoding: undefined,
  });
  assert.deepEqual(options(SHELL, "shell", { WALRAFT_URL: "c:3" }).urls, ["c:3"]);
  assert.deepEqual(options(STATUS, "status").urls, ["http://127.0.0.1:4001"]);
  assert.deepEqual(options(STATUS, "status --url https://a:1,b:2").urls, ["https://a:1", "https://b:2"]);
  const { urls, database } = options(SHELL, "shell --url http://a:1 shop");
  assert.deepEqual([urls, database], [["http://a:1"], "shop"]);
  const load = options(LOAD, "load --url http://a:1 db file.sql --batch-statements 10");
  assert.deepEqual(
    [load.urls, load.database, load.file, load.batchStatements],
    [["http://a:1"], "db", "file.sql", 10],
  );
  assert.deepEqual(options(DEMO, "demo --stay false"), {
    dataDirectory: undefined,
    httpPort: 4001,
    raftPort: 7001,
    stay: false,
    flags: [],
  });
  assert.deepEqual(options(DEMO, "demo --retain 60m").flags, ["--retain=1h"]);
});

/**
 * The type checker cannot catch a misspelled field, because `command()` infers the option types from the
 * literals.
 */
Deno.test("option specs have no misspelled fields", () => {
  const fields = "kind name value help default defaultText choices spellings short min max isHidden".split(
    " ",
  );
  for (const option of COMMANDS.flatMap(({ options }) => options)) {
    assert.deepEqual(Object.keys(option).filter((field) => !fields.includes(field)), [], option.name);
  }
});

Deno.test("parseCommandLine() prints help and version", () => {
  const print = (line: string) => String(parse(line));
  assert.equal(print("--version").trim(), "walraft 1.2.3");
  for (
    const name of ["serve", "cluster", "shell", "status", "load", "demo", "verify", "recover", "service"]
  ) {
    assert.match(print("--help"), new RegExp(`\\n  ${name}\\b`));
    const help = print(`${name} --help`);
    assert.match(help, /--config <FILE>/);
    for (const line of help.split("\n")) assert.ok(line.length <= 120, `${name}: ${line}`);
  }
  assert.match(print("help load"), /detected from the/);
  assert.match(
    print("serve --help"),
    /--heartbeat <DURATION>\s+.*\(default: 100ms;\s+also\s+--heartbeat-ms\)/,
  );
});

Deno.test("parseCommandLine() explains usage errors", () => {
  assertRejected(/unknown command 'serv' \(did you mean serve\?\)/i, "serv");
  assertRejected(/unknown option '--dat' \(did you mean --data\?\)/i, "serve --dat d");
  assertRejected(/missing required argument 'file': walraft load \[--url URL\] <database> <file>$/, "load b");
  assertRejected(/a workbook; export to x\.csv with --spreadsheet/, "export shop x.xlsx --table t");
  assertRejected(/a SQLite file; use walraft backup shop x\.db/, "export shop x.db");
  assertRejected(/too many arguments: "b" is not expected/, "status b");
  assertRejected(/^Usage: walraft/, "");
  assertRejected(/option '--data <DIR>' argument missing/, "serve --data");
});

Deno.test("parseCommandLine() accepts serve --role only with --join", () => {
  const line = "serve --data d --join h:1 --role spare --weight 7 --failure-domain 2";
  const { role, weight, failureDomain } = options(SERVE, line);
  assert.deepEqual([role, weight, failureDomain], ["spare", 7, 2]);
  assert.equal(options(SERVE, "serve --data d --weight 9007199254740991").weight, 2 ** 53 - 1);
  assertRejected(/Cannot use --role without --join/, "serve --data d --role stand_by");
  assertRejected(/Cannot use --role without --join/, "serve --data d --bootstrap --role voter");
  assertRejected(/--role/, "serve --data d --join h:1 --role learner");
  assertRejected(/--weight/, "serve --data d --weight -1");
});

Deno.test("parseCommandLine() reads the URL from --url or WALRAFT_URL", () => {
  const commands = ["member 3 --remove", "token list", "quota shop", "activity shop", "load shop x.sql"];
  for (const line of [...commands, "backup shop x.db", "backup --all x", "restore shop x.db"]) {
    const url = "https://db.example";
    assert.deepEqual(parse(line, { WALRAFT_URL: url }), parse(`${line} --url ${url}`), line);
  }
});

Deno.test("parseCommandLine() requires an ID and a change for member", () => {
  assert.deepEqual(options(MEMBER, "member --url http://a:1,http://b:2 3 --role stand_by --timeout-ms 5"), {
    node: 3,
    urls: ["http://a:1", "http://b:2"],
    token: undefined,
    authority: undefined,
    timeoutMs: 5,
    change: { role: "stand_by" },
  });
  assert.deepEqual(options(MEMBER, "member 3 --weight 0").urls, ["http://127.0.0.1:4001"]);
  assert.equal(options(MEMBER, "member node-2 --remove").node, "node-2");
  assert.equal(options(SERVE, "serve --data d --node-name db.1").nodeName, "db.1");
  for (const name of ["7", "a:1", "a,b"]) {
    assertRejected(/for --node-name/, `serve --data d --node-name ${name}`);
  }
  assert.equal(options(MEMBER, "member 3 --remove").change, undefined);
  assertRejected(/missing required argument 'id'/, "member");
  assertRejected(/Nothing to do for member 3/, "member 3");
  assertRejected(/Cannot use --remove with --role/, "member 3 --remove --weight 1");
  for (const id of ["0", "007", "9999999999999999"]) {
    assertRejected(/specify the node name or ID/, `member ${id} --weight 1`);
  }
});

Deno.test("a command for many databases rejects a second --database, instead of skipping the first", () => {
  for (const command of ["migrate m", "deploy p.ts", "shell -c x", "dev"]) {
    assertRejected(/write --databases a b$/, `${command} --database a --database b`);
  }
  assert.ok(parse("migrate m --database a --database a"));
});
