import assert from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import { ClientFleet } from "../../tests/support/client_fleet.ts";
import { openAccess } from "../../tests/support/open_access.ts";
import type { Client } from "./client.ts";
import type { DatabaseRows } from "./query_all.ts";
import { sql } from "./values/sql_tag.ts";

async function addTenants(client: Client, ...names: string[]): Promise<void> {
  for (const name of names) {
    await client.database(name).batch(["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  }
}

function test(name: string, body: (client: Client) => Promise<void>): void {
  Deno.test(`queryAll() ${name}`, () =>
    ClientCluster.with(1, "CREATE TABLE t (a)", async ({ client }) => {
      await addTenants(client, "org-d", "org-c", "org-b", "org-a");
      await body(client);
    }));
}

/** @param afterFirst runs when the first two databases have been requested */
async function collect(results: AsyncIterable<DatabaseRows>, afterFirst?: () => Promise<unknown>) {
  const seen: string[] = [];
  for await (const { database, rows } of results) {
    if (seen.push(`${database}=${rows.map(({ a }) => a)}`) === 1) await afterFirst?.();
  }
  return seen.join(" ");
}

const SELECT = "SELECT a FROM t";
const SERIAL = { concurrency: 1 };

test("reads in name order at one index, and skips paused and dropped databases", async (client) => {
  await client.database("org-a").branch("org-a-copy");
  await client.database("org-b").execute("UPDATE t SET a = 2");
  const seen = await collect(
    client.queryAll("org-*", sql`SELECT a FROM t WHERE a > ${0}`, undefined, SERIAL),
    async () => {
      await client.dropDatabase("org-c");
      await client.database("org-d").execute("UPDATE t SET a = 3");
    },
  );
  assert.equal(seen, "org-a=1 org-b=2 org-d=1");
  assert.equal(await collect(client.queryAll(["org-a-copy", "org-d"], SELECT)), "org-a-copy=1 org-d=3");
});

test("continues after failures and different columns, and then throws", async (client) => {
  await client.database("org-a").execute("DROP TABLE t");
  await client.database("org-c").execute("ALTER TABLE t ADD COLUMN b");
  const seen: string[] = [];
  await assert.rejects(
    async () => {
      for await (const { database } of client.queryAll(["org-*", "typo"], "SELECT * FROM t")) {
        seen.push(
          database,
        );
      }
    },
    /Cannot query 3 .*\n {2}org-a: .*no such table.*\n {2}org-c: .*\(a, b\), but in org-b it has \(a\).*\n {2}typo: /,
  );
  assert.deepEqual(seen, ["org-b", "org-d"]);
});

test("rejects a write, and a pattern that matches nothing", async (client) => {
  await assert.rejects(collect(client.queryAll("org-*", "DELETE FROM t")), { code: "read_only" });
  await assert.rejects(collect(client.queryAll(["org-*", "orgs-*"], SELECT)), /no database matches orgs-\*/);
  assert.throws(() => client.queryAll("org-*", SELECT, [], { asOf: 1 } as never), {
    code: "invalid_argument",
  });
  assert.equal(await collect(client.queryAll("org-*", SELECT)), "org-a=1 org-b=1 org-c=1 org-d=1");
});

test("fails for a database that has lost the index, unless a level is set", async (client) => {
  const expire = async (): Promise<void> => {
    await client.database("org-d").execute("UPDATE t SET a = a + 1");
    await client.database("org-d").checkpoint({ mode: "full" });
  };
  await assert.rejects(
    collect(client.queryAll("org-*", SELECT, [], SERIAL), expire),
    /org-d: .*history no longer/,
  );
  const separately = client.queryAll("org-*", SELECT, [], { ...SERIAL, level: "linearizable" });
  assert.match(await collect(separately, expire), /org-d=3$/);
});

Deno.test("queryAll() covers a fleet, a database that moves, and only what a token may read", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  fixture.accessOf = (node) => openAccess(node, fleet.clock, "admin");
  const client = fixture.client("a", { token: "admin" });
  await fleet.finish(addTenants(client, "org-1", "org-3", "org-5"));
  await fleet.finish(addTenants(fixture.client("b", { token: "admin" }), "org-2", "org-4"));
  const results = client.queryAll("org-*", SELECT, [], SERIAL);
  await fleet.finish(results.next().then(() => results.next()));
  await fleet.finish(client.database("org-4").execute("UPDATE t SET a = 2"));
  await fleet.move("org-5", "a", "b");
  assert.equal(await fleet.finish(collect(results)), "org-3=1 org-4=1 org-5=1");

  const grants = ["org-1", "org-4"].map((database) => ({ database, right: "read" } as const));
  const { token } = await fleet.finish(client.createToken({ grants }));
  const limited = fixture.client("a", { token });
  assert.equal(await fleet.finish(collect(limited.queryAll("org-*", SELECT))), "org-1=1 org-4=2");
  await assert.rejects(fleet.finish(collect(limited.queryAll(["org-1", "org-2"], SELECT))), /org-2: /);
});
