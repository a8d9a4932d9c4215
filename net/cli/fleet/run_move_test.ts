import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { DEFAULT_SQL_MODE } from "../../../core/base/tables/mysql_meaning.ts";
import { capturedContext, CapturedOutput } from "../../../tests/support/captured_context.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { before } from "../../../tests/support/fleet_clusters.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { runCommandLine } from "../command_line.ts";
import { NamedLocks } from "../../protocols/mysql/locks/named_locks.ts";
import { type MoveOptions, runMove } from "./run_move.ts";
import { storeSettings } from "../../../tests/support/old_settings.ts";
import { writeSettings } from "../../client/cluster/settings_rows.ts";

const DRAIN = { fromCluster: "a", to: "b,c" };

async function start() {
  const fixture = await ClientFleet.start({ a: 1, b: 1, c: 1 });
  const { fleet } = fixture;
  const client = fixture.client("a");
  for (const name of ["t1", "t2", "t3"]) await fleet.execute("a", name, "CREATE TABLE t (n)");
  const move = async (given: Partial<MoveOptions>, code = 0): Promise<string> => {
    const output = new CapturedOutput();
    const options = { patterns: ["t*"], to: undefined, concurrency: 4, dryRun: false, json: false, ...given };
    equal(
      await fleet.finish(runMove(options, { client, output, signal: new AbortController().signal })),
      code,
      output.err,
    );
    return output.err + output.out;
  };
  const owners = async (): Promise<string> =>
    (await fleet.finish(client.databases({ prefix: "t" }))).map(({ cluster }) => cluster).join("");
  return { fixture, fleet, client, move, owners, [Symbol.asyncDispose]: () => fleet.close() };
}

Deno.test("a drain checks every target first, catches a new database, and names what stays", async () => {
  await using setup = await start();
  const { fixture, fleet, client, move, owners } = setup;
  const { index } = await fleet.execute("a", "other", "CREATE TABLE t (n)");
  await fleet.finish(
    fleet.service("a").rollback("other", { target: { index }, keepAs: "saved", timeoutMs: 5_000 }),
  );
  await fleet.finish(client.database("t2").consumers.create("search"));
  match(
    await move({ ...DRAIN, dryRun: true }),
    /t2: would move from a to c, .* reset its consumers: search\n/,
  );
  await rejects(move({ ...DRAIN, fromCluster: "x" }), /Cannot move from x: the fleet has no such member/);
  await fleet.finish(
    writeSettings(fixture.client("c"), [{
      sql: "CREATE TABLE unfinished_restores AS SELECT 's3://a' AS archive",
    }], {}),
  );
  match(await move(DRAIN, 1), /t2: cannot move[^]*Nothing was moved/);
  await fleet.finish(writeSettings(fixture.client("c"), [{ sql: "DROP TABLE unfinished_restores" }], {}));
  equal(await owners(), "aaa");

  let signUp: Promise<unknown> | undefined;
  fixture.intercept = async (_url, { body }, send) => {
    if (String(body).includes('"seal"')) await (signUp ??= client.createDatabase("t4"));
    return await send();
  };
  match(
    await move(DRAIN),
    /paused copies: saved; drop or resume them before[^]*do not match: other\n[^]*4 moved. Old copies dropped: 4/,
  );
  equal(await owners(), "bcbc");
  match(await move({ fromCluster: "a", to: "b" }), /Databases: none/);
});

Deno.test("a moved database keeps its meaning, whatever the defaults of the two clusters", async () => {
  await using setup = await start();
  const { fixture, fleet, move } = setup;
  await fleet.finish(storeSettings(fleet.service("a"), "t1", { release: "0.5-local" }));
  await fleet.finish(storeSettings(fleet.service("a"), "*", { release: "0.3" }));
  await fleet.finish(storeSettings(fleet.service("b"), "*", { mysqlSqlMode: "TRADITIONAL" }));
  await move({ fromCluster: "a", to: "b" });
  const settings = await fleet.finish(fixture.client("b").pinned().compatibility());
  deepStrictEqual(
    settings.slice(1, 3).map(({ database, release, mysqlSqlMode }) => [database, release, mysqlSqlMode]),
    [
      ["t1", "0.5-local", DEFAULT_SQL_MODE],
      ["t2", "0.3", "PIPES_AS_CONCAT,STRICT_TRANS_TABLES"],
    ],
  );
});

Deno.test("a balance stays within the named clusters, and a second one moves nothing", async () => {
  await using setup = await start();
  const { fixture, fleet, move, owners } = setup;
  await fleet.execute("a", "t3", "INSERT INTO t VALUES (zeroblob(100000))");
  match(await move({ balance: true, to: "b,c" }), /Databases: none/);
  match(await move({ balance: true, dryRun: true }), /will still differ/);
  const { intercept } = fixture;
  fixture.intercept = async (url, _init, send) => {
    const response = await send();
    if (!url.endsWith("/v1/cluster")) return response;
    return Response.json({ ...await response.json(), mounts: [{ database: "t1", owner: "app" }] }, response);
  };
  match(await move({ balance: true, balanceBy: "count", dryRun: true }), /t2: would move.*\nt3: would move/);
  fixture.intercept = intercept;
  await move({ balance: true, balanceBy: "count" });
  equal(await owners(), "bca");
  match(await move({ balance: true, balanceBy: "count" }), /Databases: 3 already there/);
});

Deno.test("walraft move rejects contradictory options", async () => {
  const cases = [
    ["--from-cluster a", /Specify the target/],
    ["--from-cluster a --balance", /either --balance or --from-cluster/],
    ["--from-cluster a --to b,a", /to itself/],
    ["--balance --to b,b", /at least two clusters/],
    ["--to b,", /a cluster name is empty/],
  ] as const;
  for (const [words, message] of cases) {
    const context = capturedContext();
    deepStrictEqual(await runCommandLine(["move", "*", ...words.split(" ")], context), 2);
    match(context.output.err, message);
  }
});

Deno.test("a move that is run again leaves nothing unfinished, wherever the first one died", async () => {
  await using setup = await start();
  const { fleet, move, owners } = setup;
  for (
    const [name, side, step] of [["t1", "b", "arrive"], ["t2", "a", "settle"], ["t3", "a", "close"]] as const
  ) {
    const died = Promise.withResolvers<void>();
    const dying = before(step, fleet.steps(side), () => new Promise(() => died.resolve()));
    void fleet.beginMove(name, "a", "b", side === "a" ? { source: dying } : { target: dying });
    await fleet.finish(died.promise);
    await move({ patterns: [`${name}*`], to: "b" });
    for (const cluster of "ab") {
      deepStrictEqual(await fleet.finish(fleet.steps(cluster)("unfinished", {})), { moves: [] }, step);
    }
  }
  equal(await owners(), "bbb");
});

Deno.test("a move keeps a database whose consumer has unread changes, unless it may reset them", async () => {
  await using setup = await start();
  const { fixture, fleet, client, move, owners } = setup;
  for (const name of ["t1", "t2"]) await fleet.finish(client.database(name).consumers.create("billing"));
  await fleet.execute("a", "t1", "INSERT INTO t VALUES (1)");
  match(await move({ to: "b" }, 1), /t1: cannot move: .* unread changes.*billing.*--reset-consumers/);
  fixture.intercept = async (_url, { body }, send) => {
    if (String(body).includes('"seal"')) await client.database("t2").execute("INSERT INTO t VALUES (1)");
    return await send();
  };
  match(await move({ patterns: ["t2"], to: "b" }, 1), /t2: not moved: .* unread changes/);
  equal(await owners(), "aaa");
  fixture.intercept = (_url, _init, send) => send();
  match(await move({ to: "b", resetConsumers: true }), /t1: moved .* reset its consumers: billing/);
  // These consumers have nothing but a reset to read.
  await fleet.execute("b", "t1", "INSERT INTO t VALUES (2)");
  await move({ to: "c" });
});

Deno.test("a move keeps a database whose named lock is held, even if it is acquired just before the seal", async () => {
  await using setup = await start();
  const { fixture, fleet, move, owners } = setup;
  const { clock } = fleet;
  const locks = new NamedLocks({ node: fleet.service("a"), clock, random: new SeededRandom(1), onLost() {} });
  let taken: Promise<number> | undefined;
  fixture.intercept = async (_url, { body }, send) => {
    if (String(body).includes('"seal"')) {
      await (taken ??= locks.take("t1/cron", 1, 0, new AbortController().signal));
    }
    return await send();
  };
  match(await move({ patterns: ["t1"], to: "b" }, 1), /t1: not moved: .* named lock "cron"/);
  match(await move({ to: "b" }, 1), /t1: cannot move: .* named lock "cron"/);
  await move({ patterns: ["t2"], to: "b" });
  equal(await owners(), "aba");
  await fleet.finish(locks.releaseAll(1));
  await move({ to: "b" });
  await fleet.finish(locks.stop());
});
