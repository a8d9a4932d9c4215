import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { createConnection } from "mysql2/promise";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { run } from "./foreign_programs.ts";

const PROGRAM = fileURLToPath(new URL("tls_client.ts", import.meta.url));
const CONFIG = fileURLToPath(new URL("deno.json", import.meta.url));

Deno.test("@libsql/client and mysql2 connect over TLS with certificates from `walraft certs`", async () => {
  await using cluster = await ProcessCluster.empty();
  const certs = `${cluster.directory}/certs`;
  const made = await walraft(["certs", certs, "node-1", "--host", "127.0.0.1"]);
  strictEqual(made.code, 0, made.stderr);
  const node = cluster.addNode();
  node.extra.push("--tls-cert", `${certs}/node-1/cert.pem`, "--tls-key", `${certs}/node-1/key.pem`);
  node.listen("mysql");
  const port = node.protocolPort;
  node.authority = await Deno.readTextFile(`${certs}/ca.pem`);
  node.start();
  await cluster.ready();

  const url = `${node.url}/v1/databases/main/`;
  const program = [Deno.execPath(), "run", "-A", "--no-check", "--config", CONFIG, PROGRAM, url];
  await rejects(run("env", ...program), /certificate/);
  strictEqual(await run("env", `DENO_CERT=${certs}/ca.pem`, ...program), "over TLS\n");

  await rejects(createConnection({ port, user: "anyone" }), /This port requires TLS/);
  const connection = await createConnection({ port, user: "anyone", ssl: { ca: node.authority } });
  deepStrictEqual((await connection.query({ sql: "SELECT text FROM note", rowsAsArray: true }))[0], [[
    "over TLS",
  ]]);
  await connection.end();
});
