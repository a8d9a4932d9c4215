/** Exercises a typical first session with Directus. `directus_test.ts` runs this script without network access. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { startProxy } from "../haproxy.ts";
import { writeWhileTheLeaderDies } from "../leader_loss.ts";
import { ProcessCluster } from "../../cluster/process_cluster.ts";
import { connectMysql } from "../connect_mysql.ts";
import { freePorts } from "../../support/free_ports.ts";
import { appDirectory, NodeProgram } from "./node_program.ts";

const ADMIN = { email: "ann@example.com", password: "correct horse battery" };

function settings(url: string, port: number, mysqlPort: number): Record<string, string> {
  return {
    HOST: "127.0.0.1",
    PORT: `${port}`,
    PUBLIC_URL: url,
    SECRET: "a secret of this test only",
    DB_CLIENT: "mysql",
    DB_HOST: "127.0.0.1",
    DB_PORT: `${mysqlPort}`,
    DB_DATABASE: "directus",
    DB_USER: "directus",
    DB_PASSWORD: "",
    ADMIN_EMAIL: ADMIN.email,
    ADMIN_PASSWORD: ADMIN.password,
    EMAIL_VERIFY_SETUP: "false",
  };
}

async function logIn(directus: NodeProgram): Promise<void> {
  const { data } = await directus.call("POST", "/auth/login", ADMIN);
  directus.headers.set("authorization", `Bearer ${data.access_token}`);
}

/** Creates two related collections, and then adds a column. */
async function design(directus: NodeProgram): Promise<void> {
  const id = { field: "id", type: "integer", schema: { is_primary_key: true, has_auto_increment: true } };
  const name = { field: "name", type: "string", schema: { is_nullable: false } };
  await directus.call("POST", "/collections", {
    collection: "city",
    schema: {},
    meta: {},
    fields: [id, { ...name, schema: { is_nullable: false, is_unique: true } }],
  });
  await directus.call("POST", "/collections", {
    collection: "post",
    schema: {},
    meta: {},
    fields: [id, name],
  });
  await directus.call("POST", "/fields/post", { field: "city", type: "integer", schema: {} });
  const relation = {
    collection: "post",
    field: "city",
    related_collection: "city",
    schema: { on_delete: "SET NULL" },
  };
  await directus.call("POST", "/relations", relation);
  await directus.call("POST", "/fields/post", {
    field: "at",
    type: "dateTime",
    schema: { is_nullable: true },
  });
}

async function useDirectus(directus: NodeProgram): Promise<void> {
  await design(directus);
  const text = { name: "Rome in spring", at: "2026-04-05T06:07:08", city: { name: "Rome" } };
  const { data: post } = await directus.call("POST", "/items/post", text);
  await directus.call("POST", "/items/post", { name: "Home" });
  const found = await directus.call("GET", "/items/post?search=SPRING&fields=name,at,city.name");
  deepStrictEqual(found.data, [text]);
  await rejects(
    directus.call("POST", "/items/city", { name: "Rome" }),
    /RECORD_NOT_UNIQUE/,
    "Directus must recognize the duplicate key error",
  );
  await rejects(
    directus.call("POST", "/items/post", { name: "Nowhere", city: 99 }),
    /INVALID_FOREIGN_KEY/,
    "Directus must recognize the foreign key error",
  );
  const sorted = await directus.call(
    "GET",
    "/items/post?sort=-name&fields=name&filter[city][name][_eq]=Rome",
  );
  deepStrictEqual(sorted.data, [{ name: "Rome in spring" }]);
  await directus.call("PATCH", `/items/post/${post.id}`, { name: "Rome in autumn" });
  await directus.call("DELETE", `/items/city/${post.city}`);
  strictEqual((await directus.call("GET", `/items/post/${post.id}`)).data.city, null);
  await directus.call("DELETE", `/items/post/${post.id}`);
  await directus.call("DELETE", "/fields/post/at");
  const left = await directus.call("GET", "/items/post?aggregate[count]=*");
  strictEqual(Number(left.data[0].count), 1);
}

async function evening(): Promise<void> {
  const directory = appDirectory("directus");
  await using cluster = await ProcessCluster.serving("mysql");
  await using proxy = await startProxy(cluster);
  const database = await connectMysql(cluster.nodes[0]!);
  await database.query("CREATE DATABASE directus");
  await database.end();
  const port = freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const env = settings(url, port, proxy.mysqlPort);
  const program = "node_modules/directus/cli.js";
  const bootstrap = new Deno.Command("node", { args: [program, "bootstrap"], cwd: directory, env });
  const { success, stdout, stderr } = await bootstrap.output();
  ok(success, new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr));
  await using directus = await NodeProgram.start({
    directory,
    args: [program, "start"],
    url,
    path: "/server/ping",
    env,
  });
  await logIn(directus);
  await useDirectus(directus);
  // Concurrent requests spread the pool's connections across all nodes, so that killing the leader breaks
  // some of the connections.
  await Promise.all(Array.from({ length: 9 }, () => directus.call("GET", "/items/post")));
  const acknowledged = await writeWhileTheLeaderDies(
    cluster,
    (name) => directus.call("POST", "/items/post", { name }),
  );
  const { data } = await directus.call("GET", "/items/post?limit=-1");
  const found = new Set(data.map(({ name }: { name: string }) => name));
  for (const name of acknowledged) ok(found.has(name), `${name} was acknowledged`);
}

await evening();
