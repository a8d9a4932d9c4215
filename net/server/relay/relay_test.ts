import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { LIMITS } from "../../../core/base/limits.ts";
import { AS_ROWS, SETTINGS_DATABASE, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { Transaction, TransactionAccess } from "../../../core/service/sql.ts";
import { ADMIN_TOKEN, RelayFleet } from "../../../tests/support/relay_fleet.ts";
import { compatibilityWrites } from "../../../core/base/tables/compatibility_table.ts";
import { ADMIN, type Right } from "../../common/principal.ts";
import { FOLLOWS_HEADER } from "../../common/proxy_headers.ts";
import { TableNeeded } from "../../protocols/mysql/sql/table_facts.ts";
import { KnownTables } from "../../protocols/mysql/tables/known_tables.ts";
import { digestOf } from "../access/tokens.ts";
import { LOCAL_HEADER } from "./relay_protocol.ts";
import { isLocalLink } from "./relay_server.ts";
import { until } from "../../../tests/support/waits.ts";

const INSERT = "INSERT INTO t VALUES (1)";
const COUNT = "SELECT count(*) FROM t";
const REQUEST = { database: "shop", parameters: [], timeoutMs: 10_000, ...AS_ROWS } as const;

/** A client of the database `shop`. */
class Caller {
  constructor(readonly fixture: RelayFleet, readonly node: NodeService) {}

  write(sql = INSERT) {
    return this.fixture.fleet.finish(
      this.node.write({ ...REQUEST, kind: "execute", statements: [{ sql, parameters: [] }] }),
    );
  }

  async count(): Promise<unknown> {
    const query = this.node.query({ ...REQUEST, sql: COUNT, level: "linearizable" });
    return toRows<unknown[]>((await this.fixture.fleet.finish(query)).fields.bytes)[0]![0];
  }

  begin(access: TransactionAccess, activityId?: string): Promise<Transaction> {
    return this.fixture.fleet.finish(
      this.node.beginTransaction("shop", { access, timeoutMs: 10_000, activityId }),
    );
  }

  run(transaction: Transaction, sql: string) {
    const options = { ...REQUEST, needsWriter: sql === INSERT };
    return this.fixture.fleet.finish(transaction.run({ sql, parameters: [] }, options));
  }

  commit(transaction: Transaction) {
    return this.fixture.fleet.finish(transaction.commit(10_000));
  }
}

/** Returns a fleet whose database has moved from `a` to `b`, and an admin who is connected to `a`. */
async function start(sizes: Record<string, number> = { a: 1, b: 1 }) {
  const fixture = await RelayFleet.start(sizes);
  const { fleet } = fixture;
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  await fleet.move("shop", "a", "b");
  const admin = new Caller(fixture, await fixture.logIn("a"));
  return { fixture, fleet, admin, [Symbol.asyncDispose]: () => fixture[Symbol.asyncDispose]() };
}

function has(bytes: Uint8Array, text: string): boolean {
  return Buffer.from(bytes).includes(text);
}

/** Closes every link when the owner sends its next result, which is lost. */
function loseNextResult(fixture: RelayFleet): void {
  fixture.passes = (direction, bytes) => {
    if (direction === "call" || !has(bytes, "result")) return true;
    fixture.passes = () => true;
    for (const link of fixture.links) link.close();
    return false;
  };
}

Deno.test("a client follows its database through three clusters, and only its own node relays", async () => {
  await using setup = await start({ a: 1, b: 1, c: 1 });
  const { fixture, fleet, admin } = setup;
  for (const [at, [from, to]] of ([["b", "c"], ["c", "a"], ["a", "b"]] as const).entries()) {
    await admin.write();
    await fleet.move("shop", from, to);
    const transaction = await admin.begin("deferred");
    await admin.run(transaction, INSERT);
    await admin.commit(transaction);
    equal(await admin.count(), 2 * at + 2);
  }
  deepStrictEqual([..."abc"].map((name) => fixture.node(name).relay.callCount > 0), [true, false, false]);
  const moved = { code: "database_moved" };
  await rejects(fleet.finish(admin.node.dropDatabase("shop", 10_000)), moved);
  await rejects(new Caller(fixture, fixture.node("a").access.nodeFor(ADMIN)).count(), moved);
  deepStrictEqual(
    [fixture.node("b").memory.requests.bytes, fixture.node("b").memory.responses.bytes],
    [0, 0],
  );
});

Deno.test("a move ends a transaction that has read with a conflict, and an empty one follows", async () => {
  await using setup = await start();
  const { fleet, admin } = setup;
  for (const [from, to] of [["b", "a"], ["a", "b"]] as const) {
    const [reader, empty] = [await admin.begin("deferred"), await admin.begin("deferred")];
    await admin.run(reader, COUNT);
    await fleet.move("shop", from, to);
    await rejects(admin.run(reader, INSERT), { code: "transaction_conflict" });
    equal(reader.isOpen, false);
    await admin.run(empty, INSERT);
    await admin.commit(empty);
  }
  equal(await admin.count(), 2);
});

Deno.test("a lost response is an unknown outcome for a write or a commit, and only a read is repeated", async () => {
  await using setup = await start();
  const { fixture, admin } = setup;
  loseNextResult(fixture);
  await rejects(admin.write(), { code: "commit_unknown" });
  const transaction = await admin.begin("write");
  await admin.run(transaction, INSERT);
  loseNextResult(fixture);
  await rejects(admin.commit(transaction), { code: "commit_unknown" });
  loseNextResult(fixture);
  equal(await admin.count(), 2);

  const lost = await admin.begin("write");
  loseNextResult(fixture);
  await rejects(admin.run(lost, INSERT), { code: "transaction_conflict" });
  // The owner has released the write lock.
  await admin.write();
  equal(await admin.count(), 3);
});

Deno.test("a silent owner fails a call within seconds, and an unreachable one gives database_moved", async () => {
  await using setup = await start();
  const { fixture, fleet, admin } = setup;
  await admin.write();
  fixture.passes = () => false;
  fixture.unreachable.add("b");
  const startMs = fleet.clock.nowMs();
  await rejects(admin.write(), { code: "commit_unknown", message: /sent nothing|was closed/ });
  ok(fleet.clock.nowMs() - startMs < LIMITS.relaySilenceMsMax + 2_000);
  const message =
    /is in cluster b; the request had no effect; .*\(cannot relay it: http.*connection refused\)/;
  await rejects(admin.write(), { code: "database_moved", message });
  await rejects(admin.begin("deferred").then((each) => admin.run(each, COUNT)), { message });
  fixture.passes = () => true;
  fixture.unreachable.clear();
  equal(await admin.count(), 1);
});

Deno.test("a stopping node finishes its relayed transaction, and new calls use another node", async () => {
  await using setup = await start({ a: 1, b: 2 });
  const { fixture, fleet, admin } = setup;
  await admin.write();
  const transaction = await admin.begin("write");
  let isDrained = false;
  fixture.node("b").drain.run(fleet.clock, Infinity).then(() => isDrained = true);
  equal(await admin.count(), 1);
  await admin.run(transaction, INSERT);
  equal(isDrained, false);
  await admin.commit(transaction);
  await fleet.until(() => isDrained);
  await admin.write();
  equal(await admin.count(), 3);
});

Deno.test("a call needs the caller's own password, and its permission in both clusters", async () => {
  await using setup = await start();
  const { fixture, fleet } = setup;
  const define = (cluster: string, password: string, right: Right) => {
    const account = { id: "app@%", role: "client", note: "", expiresMs: undefined } as const;
    const grants = [{ database: "shop", right }];
    return fleet.finish(
      fixture.node(cluster).access.tokens.keepAccount({ ...account, grants, digest: digestOf(password) }),
    );
  };
  const logIn = async (password = "one") => new Caller(fixture, await fixture.logIn("a", "app@%", password));
  const rejected = { code: "database_moved", message: /has no user app@% with this password/ };
  await define("a", "one", "write");
  await rejects((await logIn()).count(), rejected);
  await define("b", "two", "write");
  await rejects((await logIn()).count(), rejected);
  await rejects(new Caller(fixture, await fixture.logIn("a", "admin", "wrong")).count(), /has no user admin/);
  for (const [inA, inB] of [["write", "read"], ["read", "write"]] as const) {
    await define("a", "one", inA);
    await define("b", "one", inB);
    const app = await logIn();
    equal(await app.count(), 0);
    await rejects(app.write(), { code: "forbidden" });
    await rejects(app.run(await app.begin("deferred"), INSERT), { code: "read_only" });
  }
  await define("a", "one", "write");
  const app = await logIn();
  await app.write();
  const narrowed = await app.begin("deferred");
  await define("b", "one", "read");
  await rejects(app.run(narrowed, INSERT), { code: /^(forbidden|read_only)$/ });
  await fleet.finish(narrowed.rollback());
  await define("b", "one", "write");
  const transaction = await app.begin("write");
  await app.run(transaction, INSERT);
  await fleet.finish(fixture.node("b").access.tokens.revoke("app@%"));
  await rejects(app.commit(transaction), { code: "transaction_conflict", message: /has no user/ });
  equal(await setup.admin.count(), 1);

  // Only the owner's account may create the database.
  await define("b", "one", "schema");
  await fleet.finish(fleet.service("b").dropDatabase("shop", 10_000));
  await rejects(app.write("PRAGMA user_version"), { code: "database_not_found" });
});

Deno.test("a client without a credential is relayed only if the owner's port would accept it", async () => {
  await using setup = await start();
  const { fixture } = setup;
  const [a, b] = [fixture.node("a"), fixture.node("b")];
  a.openPorts.set("dqlite", "local");
  const client = new Caller(fixture, a.access.nodeFor(a.access.relayed(ADMIN, "dqlite", undefined)));
  const rejected = { code: "database_moved", message: /would not accept this dqlite client/ };
  b.openPorts.set("mysql", "any");
  await rejects(client.count(), rejected);
  // The link is from another machine.
  b.openPorts.set("dqlite", "local");
  await rejects(client.count(), rejected);
  b.openPorts.set("dqlite", "any");
  equal(await client.count(), 0);
  const named = a.access.relayed(ADMIN, "dqlite", { kind: "certificate", chain: "admin" });
  await rejects(
    new Caller(fixture, a.access.nodeFor(named)).count(),
    /does not trust the client's certificate/,
  );
});

Deno.test("a link through a proxy on the owner's machine is not local", () => {
  equal(isLocalLink(new Map([["host", "127.0.0.1:4001"], [LOCAL_HEADER, "1"]])), true);
  equal(isLocalLink(new Map([["host", "127.0.0.1:4001"]])), false);
  equal(isLocalLink(new Map([["host", "db.example:4001"], [LOCAL_HEADER, "1"]])), false);
});

Deno.test("a relayed MySQL client learns of a new table that refers to one that it knows", async () => {
  await using setup = await start();
  const { admin, fleet } = setup;
  const tables = new KnownTables(admin.node);
  const children = async () => {
    const facts = await fleet.finish(Promise.resolve(tables.withTables(() => {
      const known = tables.get("shop", "parent");
      if (known === undefined) throw new TableNeeded("shop", "parent");
      return known;
    })));
    return (facts.restrictions ?? []).map(({ child }) => child);
  };
  await admin.write("CREATE TABLE parent (id INTEGER PRIMARY KEY)");
  deepStrictEqual(await children(), []);
  await admin.write("CREATE TABLE child (id REFERENCES parent (id))");
  // The cache of definitions expires in real time.
  await until(async () => (await children()).length > 0, "the cached definition to expire");
  deepStrictEqual(await children(), ["child"]);
});

Deno.test("a connection's ID cancels only its own statement in the owner", async () => {
  await using setup = await start();
  const { fixture, fleet, admin } = setup;
  const direct = new Caller(fixture, fleet.service("b"));
  const holder = await direct.begin("write", "mysql-7");
  const waiting = admin.node.beginTransaction("shop", {
    access: "write",
    timeoutMs: 10_000,
    activityId: "mysql-7",
  });
  const cancelled = rejects(waiting, { code: "cancelled" });
  await fleet.advance(50);
  const { activities } = await fleet.finish(admin.node.activity("shop"));
  deepStrictEqual(activities.map(({ id, waitsFor }) => `${id} ${waitsFor}`).sort(), [
    "mysql-7 mysql-7.b",
    "mysql-7.b undefined",
  ]);
  await fleet.finish(admin.node.cancel("shop", "mysql-7"));
  await fleet.finish(cancelled);
  await direct.run(holder, INSERT);
  await direct.commit(holder);
});

Deno.test("sessions use the owner's compatibility settings, and a bad request fails alone", async () => {
  await using setup = await start();
  const { fixture, fleet, admin } = setup;
  const { compatibility } = fixture.node("a").access;
  for (const mysqlDialect of ["sqlite", "mysql"] as const) {
    const statements = compatibilityWrites("shop", { mysqlDialect }, true);
    await fleet.finish(
      fleet.service("b").write({ ...REQUEST, database: SETTINGS_DATABASE, kind: "batch", statements }),
    );
    await fleet.advance(1_000);
    await fleet.finish(compatibility.refresh("shop"));
    equal(compatibility.of("shop").mysqlDialect, mysqlDialect);
  }
  const parameters = JSON.parse('{"__proto__": 1}');
  const query = admin.node.query({ ...REQUEST, sql: COUNT, parameters, level: "linearizable" });
  await rejects(fleet.finish(query), { code: "bad_request" });
  equal(await admin.count(), 0);
  equal(fixture.dialed.length, 1);
});

Deno.test("libSQL is relayed through a follower, unless the request follows routes or is from walraft's client", async () => {
  await using setup = await start({ a: 2, b: 1 });
  const { fixture, fleet } = setup;
  const post = async (
    baton: string | null,
    texts: readonly string[],
    headers: Record<string, string> = {},
  ) => {
    const response = await fleet.finish(fixture.fetch(`${fleet.urlsOf("a").at(-1)}/v3/pipeline`, {
      method: "POST",
      headers: {
        authorization: `Bearer ${ADMIN_TOKEN}`,
        "content-type": "application/json",
        "x-namespace": "shop",
        ...headers,
      },
      body: JSON.stringify({ baton, requests: texts.map((sql) => ({ type: "execute", stmt: { sql } })) }),
    }));
    return { status: response.status, ...await response.json() };
  };
  equal((await post(null, [COUNT], { [FOLLOWS_HEADER]: "1" })).status, 421);
  equal((await post(null, [COUNT], { "walraft-cluster": "?" })).status, 421);
  const { baton } = await post(null, ["BEGIN IMMEDIATE", INSERT]);
  equal((await post(baton, ["COMMIT"])).results[0].type, "ok");
  // A client that missed the response repeats its COMMIT. This cluster's unchanged state proves nothing.
  match(JSON.stringify(await post(baton, ["ROLLBACK"])), /commit_unknown/);
  equal(await setup.admin.count(), 1);
  fixture.unreachable.add("b");
  for (const link of fixture.links) link.close();
  await fleet.advance(10);
  equal((await post(null, [INSERT])).status, 421);
});
