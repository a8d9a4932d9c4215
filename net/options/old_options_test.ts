/** Tests that command lines from earlier versions still work. */
import assert from "node:assert/strict";
import { assertRejected, options, parse } from "../../tests/support/parsed_line.ts";
import { SERVE } from "../cli/node/serve.ts";
import { CLUSTER } from "../cli/cluster/cluster.ts";
import { STATUS } from "../cli/admin/status.ts";
import { SERVICE } from "../cli/deployment/service.ts";

const SECRET = "s".repeat(32);

/** A data directory as version 0.1 leaves it. Later versions add `executors`. */
const OLDER = { "d/node.json": "{}" };

Deno.test("parseCommandLine() accepts the --wire options and reports their new names", () => {
  const dqlite = { protocol: "dqlite", host: "127.0.0.1", port: 9001, advertised: "127.0.0.1:9001" };
  const serve = (line: string, ...more: [Record<string, string>?, Record<string, string>?]) => {
    const { listeners, insecure, warnings } = options(SERVE, `serve --data d ${line}`, ...more);
    return { listeners, insecure, said: warnings.map(({ facts: { option, use } }) => `${option}: ${use}`) };
  };
  const said = (option: string) => [`${option}: --listen dqlite=127.0.0.1:9001`];
  const expected = { listeners: [dqlite], insecure: [] };
  assert.deepEqual(serve("--wire 127.0.0.1:9001"), { ...expected, said: said("--wire") });
  assert.deepEqual(serve("", { WALRAFT_WIRE: "127.0.0.1:9001" }), {
    ...expected,
    said: said("WALRAFT_WIRE"),
  });
  assert.deepEqual(serve("--config c", {}, { c: '{"wire":"127.0.0.1:9001","wire-port":1}' }), {
    ...expected,
    said: said('"wire" in the config file'),
  });
  assert.deepEqual(
    serve("--wire 127.0.0.1:9001 --token t").insecure,
    ["dqlite"],
    "local programs are still admitted",
  );
  const far = "--wire 0.0.0.0:9001 --advertise-wire db.example:9001";
  assert.deepEqual(serve(`${far} --wire-insecure`), {
    listeners: [{ ...dqlite, host: "0.0.0.0", advertised: "db.example:9001" }],
    insecure: ["dqlite"],
    said: [
      "--wire: --listen dqlite=0.0.0.0:9001",
      "--advertise-wire: --advertise dqlite=db.example:9001",
      "--wire-insecure: --insecure dqlite",
    ],
  });
  assertRejected(/accept it with --insecure dqlite/, `serve --data d ${far}`);
  const both = serve("--listen dqlite=127.0.0.1:9001 mysql=127.0.0.1:3306", { WALRAFT_WIRE: "127.0.0.1:5" });
  assert.deepEqual(both.listeners.map(({ port }) => port), [9001, 3306], "the current name wins");
  const cluster = options(CLUSTER, "cluster --data d --wire-port 9001 --token t");
  assert.deepEqual([...cluster.listen], [["dqlite", { host: "127.0.0.1", port: 9001 }]]);
  assert.equal(cluster.warnings.length, 2);
  assert.deepEqual(
    options(STATUS, "status --config c", {}, { c: '{"wire":"127.0.0.1:9001"}' }).urls.length,
    1,
  );
  const { flags } = options(SERVICE, "service --data /d --wire 127.0.0.1:9001 --readers 2");
  assert.deepEqual(flags.map(({ name, value }) => [name, value]), [
    ["data", "/d"],
    ["listen", "dqlite=127.0.0.1:9001"],
    ["readers", "2"],
    ["shutdown-delay", "5s"],
  ], "a unit uses the current names");
  assert.doesNotMatch(String(parse("serve --help")), /--wire/);
});

Deno.test("parseCommandLine() accepts unsafe options only for a version 0.1 data directory", () => {
  const lines = [
    [`--http 10.0.0.1:4001 --token t`, /--tls-cert and --tls-key, or accept it with --insecure http/],
    ["--cluster-secret short", /at least 32 random characters/],
  ] as const;
  for (const [line, reason] of lines) {
    assertRejected(/Cannot/, `serve --data d ${line}`);
    assertRejected(/Cannot/, `serve --data d ${line}`, {}, { ...OLDER, "d/executors": "" });
    const { warnings } = options(SERVE, `serve --data d ${line}`, {}, OLDER);
    assert.ok(warnings.some(({ facts }) => reason.test(facts.reason ?? "")), JSON.stringify(warnings));
    const later = { ...OLDER, "d/executors": "", "d/options-as-in-0.1": "" };
    assert.deepEqual(options(SERVE, `serve --data d ${line}`, {}, later).warnings, warnings);
  }
  const members = (line: string, files: Record<string, string>) => {
    const { allowOldMembers } = options(
      SERVE,
      `serve --data d --cluster-secret ${SECRET} ${line}`,
      {},
      files,
    );
    return allowOldMembers;
  };
  assert.deepEqual([members("", OLDER), members("--allow-old-members=false", OLDER), members("", {})], [
    true,
    false,
    false,
  ]);
  const { bootstrap } = options(SERVE, `serve --data d --cluster-secret ${SECRET}`, {}, OLDER);
  assert.equal(bootstrap, false, "no second cluster is bootstrapped");
  assertRejected(/without --token/, "serve --data d --http 10.0.0.1:4001", {}, OLDER);
});
