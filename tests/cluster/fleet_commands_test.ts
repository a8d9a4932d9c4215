/** Tests `walraft fleet`, `walraft move` and tokens on one fleet of two single nodes. The steps run in order. */
import { deepStrictEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { runCommandLine } from "../../net/cli/command_line.ts";
import type { Client } from "../../net/client/mod.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { capturedContext } from "../support/captured_context.ts";
import { deployment } from "../support/module_text.ts";
import { eventually, type NodeProcess } from "./process_cluster.ts";
import { ProcessFleet, QUICK_ELECTION } from "./process_fleet.ts";

const TOKEN = "admin-secret-0123456789";

const nodeOf = (fleet: ProcessFleet, name: string): NodeProcess => fleet.cluster(name).nodes[0]!;
const pinned = (fleet: ProcessFleet, name: string): Client => fleet.client(name).pinned();

async function create(fleet: ProcessFleet, name: string): Promise<void> {
  await pinned(fleet, "a").database(name).execute("CREATE TABLE t (n INTEGER PRIMARY KEY)");
}

async function accepting(fleet: ProcessFleet, token: string): Promise<string[]> {
  const headers = { authorization: `Bearer ${token}` };
  const responses = await Promise.all(
    ["a", "b"].map((name) => nodeOf(fleet, name).request("GET", "/v1/me", undefined, headers)),
  );
  return ["a", "b"].filter((_, at) => responses[at]!.status === 200);
}

async function mysql<T>(
  fleet: ProcessFleet,
  name: string,
  work: (client: PacketClient) => Promise<T>,
  [user, password] = ["admin", TOKEN],
): Promise<T> {
  const client = await PacketClient.connect(nodeOf(fleet, name).protocolPort);
  equal(await client.logIn(user, password), 0);
  return await work(client).finally(() => client.close());
}

async function restart(
  fleet: ProcessFleet,
  name: string,
  change: (options: string[]) => void,
): Promise<void> {
  const node = nodeOf(fleet, name);
  await node.kill();
  change(node.extra);
  node.start();
  await fleet.cluster(name).ready();
}

async function joins(fleet: ProcessFleet): Promise<void> {
  const a = fleet.client("a");
  const [kept, revoked] = [
    await a.createToken({ role: "monitor" }),
    await a.createToken({ role: "monitor" }),
  ];
  await a.revokeToken(revoked.id);
  await a.setQuota("*", { writesPerSecond: 5_000 });
  await a.setCompatibility("*", { mysqlSqlMode: "TRADITIONAL" });
  match(await fleet.fails("b", "fleet", "join", "b"), /has no fleet; run walraft fleet init/);
  for (let run = 0; run < 2; run++) match(await fleet.ok("a", "fleet", "init", "a"), /a is a member/);
  match(await fleet.fails("b", "fleet", "join", "b"), /clusters b and a differ in --jwt-key-file/);
  equal((await a.fleet())!.clusters.length, 1);

  await restart(fleet, "b", (options) => options.splice(options.indexOf("--jwt-key-file"), 2));
  for (let run = 0; run < 2; run++) match(await fleet.ok("b", "fleet", "join", "b"), /b is a member/);
  deepStrictEqual(
    [await accepting(fleet, kept.token), await accepting(fleet, revoked.token)],
    [["a", "b"], []],
  );
  deepStrictEqual(await pinned(fleet, "b").quotas(), await a.quotas());
  deepStrictEqual(await pinned(fleet, "b").compatibility(), await a.compatibility());
}

async function sharesTokens(fleet: ProcessFleet): Promise<void> {
  await create(fleet, "guarded");
  const { id, token } = JSON.parse(await fleet.ok("b", "token", "create", "--database", "guard*", "--json"));
  deepStrictEqual(await accepting(fleet, token), ["a", "b"]);
  equal((await fleet.client("a").tokens()).filter((each) => each.id === id).length, 1);
  for (
    const [method, path, body] of [
      ["GET", ""],
      ["DELETE", `/${id}`],
      ["POST", "", {
        role: "monitor",
      }],
    ] as const
  ) {
    equal(
      (await nodeOf(fleet, "a").request(method, `/v1/tokens${path}`, body)).body.error.code,
      "fleet_refused",
    );
  }

  const other = await fleet.client("a").createToken({ role: "monitor" });
  await nodeOf(fleet, "b").kill();
  const quick = ["--timeout", "2s"];
  const [revoking, creating, status] = await Promise.all([
    fleet.fails("a", "token", "revoke", other.id, ...quick),
    fleet.fails("a", "token", "create", "--role", "admin", "--note", "unissued", ...quick),
    fleet.fails("a", "fleet", ...quick),
  ]);
  match(revoking, /Cannot revoke token \w+ in cluster b .*revoke it again/);
  match(creating, /Cannot create a token in cluster b .*no token was issued/);
  match(status, /^b +unreachable /m);
  await pinned(fleet, "a").revokeToken(id);
  await restart(fleet, "b", () => {});
  deepStrictEqual(await accepting(fleet, other.token), ["b"]);
  await fleet.ok("a", "token", "revoke", other.id);
  deepStrictEqual(await accepting(fleet, other.token), []);
  doesNotMatch(await fleet.ok("a", "token", "list"), /unissued/);
  match(await fleet.fails("a", "token", "revoke", "0123456789ab"), /There is no token/);

  // The revocation reached only the database's cluster.
  deepStrictEqual(await accepting(fleet, token), ["b"]);
  await fleet.ok("a", "move", "guarded", "--to", "b");
  deepStrictEqual(await accepting(fleet, token), []);
}

async function movesCode(fleet: ProcessFleet): Promise<void> {
  await create(fleet, "coded");
  const [a, b] = [pinned(fleet, "a").database("coded"), pinned(fleet, "b").database("coded")];
  // Code of this size is stored in the settings database.
  const padding = crypto.getRandomValues(new Uint8Array(40_000)).toHex();
  const procedures = `pad: () => "${padding}".length, tick() { ask("INSERT INTO t VALUES (NULL)"); }`;
  await a.execute("CALL modules.deploy(?)", [
    deployment("m", procedures, ["pad"], { tick: { every_ms: 1_000 } }),
  ]);
  const job = await a.jobs.add("mail", "hello");
  const timersOf = async (name: string): Promise<number> =>
    Number(
      /^walraft_module_timers_total (\d+)/m.exec(
        (await nodeOf(fleet, name).request("GET", "/metrics")).body,
      )![1],
    );
  await eventually("the timer runs", async () => await timersOf("a") > 0);

  await fleet.ok("a", "move", "coded", "--to", "b");
  const before = await timersOf("a");
  deepStrictEqual(Object.values((await b.query("CALL m.pad()")).rows[0]!)[0], "80000");
  deepStrictEqual((await b.jobs.list()).map(({ id }) => id), [job]);
  await eventually("the timer runs twice in the target", async () => await timersOf("b") >= 2);
  equal(await timersOf("a"), before);
  ok((await b.query("SELECT * FROM t")).rows.length >= before + 2);
  await pinned(fleet, "b").dropDatabase("coded");
}

async function movesSettings(fleet: ProcessFleet): Promise<void> {
  const [a, b] = [pinned(fleet, "a"), pinned(fleet, "b")];
  const createOnce = (name: string) =>
    nodeOf(fleet, name).request("POST", "/v1/databases", { name: "shop" }, { "idempotency-key": "first" });
  const created = await createOnce("a");
  await create(fleet, "shop");
  await a.setQuota("shop", { executorPercent: 50 });
  await b.setQuota("*", { sizeBytes: 4_096, writesPerSecond: null });
  await a.database("shop").consumers.create("search");
  const changesIn = async (client: Client): Promise<string[]> =>
    (await Array.fromAsync(client.database("shop").changes({ consumer: "search", follow: false }))).map((
      { op },
    ) => op);

  await fleet.ok("a", "move", "shop", "--to", "b");
  deepStrictEqual((await createOnce("b")).body, created.body);
  const quota = { database: "shop", sizeBytes: 0, writesPerSecond: 5_000, executorPercent: 50 };
  deepStrictEqual((await b.quotas()).at(-1), quota);
  deepStrictEqual((await a.pinned().quotas()).map(({ database }) => database), ["*"]);
  deepStrictEqual((await b.database("shop").consumers.list()).map(({ name }) => name), ["search"]);
  deepStrictEqual(await changesIn(b), ["reset"]);

  await rejects(a.setQuota("shop", { executorPercent: 25 }), { code: "database_moved" });
  await rejects(a.setCompatibility("shop", { mysqlSqlMode: "" }), { code: "database_moved" });
  await fleet.client("a").setQuota("shop", { executorPercent: 25 });
  match(await fleet.ok("a", "quota", "shop"), /^shop .* 25%$/m);
  match(
    await fleet.ok("a", "compat", "shop", "--mysql-sql-mode", "pipes_as_concat"),
    /^shop +- +PIPES_AS_CONCAT /m,
  );
  await fleet.ok("a", "move", "shop", "--to", "a");
  deepStrictEqual((await a.quotas()).at(-1), { ...quota, executorPercent: 25 });
  equal((await a.compatibility()).at(-1)!.mysqlSqlMode, "PIPES_AS_CONCAT");
  deepStrictEqual(await changesIn(a), ["reset"]);
  await b.setQuota("*", { sizeBytes: null });
}

async function movesMysql(fleet: ProcessFleet): Promise<void> {
  const zone = ["USE wiki", "SET time_zone = '+02:00'"];
  await mysql(fleet, "a", (client) => client.run("CREATE DATABASE wiki"));
  await fleet.ok("a", "compat", "wiki", "--mysql-timestamps", "local");
  await mysql(fleet, "a", (client) =>
    client.run(
      ...zone,
      "CREATE TABLE page (at TIMESTAMP)",
      "INSERT INTO page VALUES ('2026-01-01 12:00:00')",
      "CREATE USER app IDENTIFIED BY 'first'",
      "GRANT SELECT ON wiki.* TO app",
    ));
  await pinned(fleet, "b").database("_walraft").execute("UPDATE tokens SET grants = '[]' WHERE id = 'app@%'");
  match(
    await fleet.fails("a", "move", "wiki", "--to", "b"),
    /MySQL user app@% differs .* privileges on wiki/,
  );
  await mysql(fleet, "b", (client) => client.run("GRANT SELECT ON wiki.* TO app"));
  await fleet.ok("a", "move", "wiki", "--to", "b");

  const read = (client: PacketClient) => client.run(...zone).then(() => client.rows("SELECT at FROM page"));
  deepStrictEqual(await mysql(fleet, "b", read, ["app", "first"]), [["2026-01-01 12:00:00"]]);
  const relayed = (client: PacketClient) =>
    client.run(zone[1]!).then(() => client.rows("SELECT at FROM wiki.page"));
  deepStrictEqual(await mysql(fleet, "a", relayed), [["2026-01-01 12:00:00"]]);
  await rejects(mysql(fleet, "b", (client) => client.run("DROP USER app")), /walraft token revoke/);
  await fleet.ok("b", "token", "revoke", "app@%");
  doesNotMatch(await fleet.ok("a", "token", "list"), /app@/);
}

async function moveOneAndInterrupt(fleet: ProcessFleet, pattern: string): Promise<void> {
  const context = capturedContext({ environment: fleet.environmentOf("a") });
  context.output.printed(/: moved/).then(context.interrupt);
  equal(await runCommandLine(["move", pattern, "--to", "b", "--concurrency", "1"], context), 130);
}

async function selects(fleet: ProcessFleet): Promise<void> {
  const a = pinned(fleet, "a");
  for (const name of ["team-1", "team-2"]) await create(fleet, name);
  const results = async (...words: string[]): Promise<unknown> => {
    const { databases, released } = JSON.parse(
      await fleet.ok("b", "move", "team-*", "--to", "b", "--json", ...words),
    );
    return [databases.map(({ result }: { result: string }) => result), released];
  };
  match(await fleet.fails("a", "move", "team-1,none", "--to", "b"), /Cannot move none: no database matches/);
  match(await fleet.fails("a", "move", "team-1", "--to", "c"), /the fleet has no such member/);
  match(
    await fleet.fails("a", "move", "team-1,_walraft", "--to", "b"),
    /its own settings[^]*Nothing was moved/,
  );
  deepStrictEqual(await results("--dry-run"), [["would_move", "would_move"], 0]);
  equal((await a.databasesMatching("team-*")).length, 2);

  await moveOneAndInterrupt(fleet, "team-*");
  match(await fleet.ok("a", "fleet"), /team-1: a still has its old copy/);
  deepStrictEqual(await results(), [["already_there", "moved"], 2]);
  await create(fleet, "brief");
  await moveOneAndInterrupt(fleet, "brief");
  await pinned(fleet, "b").dropDatabase("brief");
  match(await fleet.ok("a", "move", "brief", "--to", "b"), /Old copies dropped: 1/);
  doesNotMatch(await fleet.ok("a", "fleet"), /Unfinished/);
  match((await nodeOf(fleet, "a").request("GET", "/metrics")).body, /^walraft_fleet_moves_sent_total [1-9]/m);
}

async function leaves(fleet: ProcessFleet): Promise<void> {
  const url = `http://localhost:${nodeOf(fleet, "b").httpPort}`;
  await fleet.ok("b", "fleet", "advertise", "--urls", url);
  deepStrictEqual((await fleet.client("a").fleet())!.clusters[1]!.urls, [url]);
  await fleet.ok("b", "fleet", "advertise");
  match(await fleet.fails("b", "fleet", "leave", "a"), /it has databases, such as shop/);
  await fleet.ok("a", "move", "*", "--to", "b");
  for (let run = 0; run < 2; run++) match(await fleet.ok("b", "fleet", "leave", "a"), /a has left/);
  match(await fleet.fails("a", "status", "--check"), /serves no databases: cluster a has left/);
  const { clusters } = JSON.parse(await fleet.ok("b", "fleet", "--json"));
  deepStrictEqual(clusters.map(({ name, databases }: Record<string, unknown>) => [name, databases]), [[
    "b",
    5,
  ]]);
}

Deno.test("a cluster joins a fleet, receives databases, and the other one leaves", async (test) => {
  await using fleet = new ProcessFleet({
    token: TOKEN,
    protocol: "mysql",
    archives: true,
    extra: [QUICK_ELECTION],
  });
  const keyFile = `${fleet.directory}/jwt.key`;
  await Deno.writeTextFile(keyFile, "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo");
  await Promise.all([fleet.add("a", 1), fleet.add("b", 1, ["--jwt-key-file", keyFile])]);
  const steps = {
    "joining checks the options, and copies tokens and defaults": joins,
    "tokens are created and revoked in every cluster, and a move revives none": sharesTokens,
    "shared code, timers and jobs work after a move": movesCode,
    "quotas, request keys and consumers move, and move back": movesSettings,
    "MySQL users move, and timestamps do not shift": movesMysql,
    "a move checks every database first, and a rerun finishes an interrupted one": selects,
    "a cluster changes its URLs, and an emptied one leaves": leaves,
  };
  for (const [name, step] of Object.entries(steps)) await test.step(name, () => step(fleet));
});
