/** Tests the TypeScript dqlite client against a real node and compares it with the HTTP client. */
import { deepStrictEqual, match, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { SystemClock } from "../../core/host/system_clock.ts";
import { connect } from "../../net/client/client.ts";
import type { SqlDatabase } from "../../net/client/database.ts";
import { sql } from "../../net/client/values/sql_tag.ts";
import { isWalraftError } from "../../net/client/walraft_error.ts";
import { WireDatabase, type WireOptions } from "../../net/client/wire/wire_database.ts";
import { ResponseType } from "../../net/common/dqlite/response.ts";
import { createApp } from "../../net/server/http/app.ts";
import { HttpMetrics } from "../../net/server/http/metrics.ts";
import { HttpServer } from "../../net/server/http/transport/server.ts";
import { deployment } from "../support/module_text.ts";
import { openAccess } from "../support/open_access.ts";
import { WireNode } from "./wire_node.ts";

/** Returns a call's result or error, with the values that vary between runs removed. */
async function seen(call: Promise<unknown>): Promise<unknown> {
  try {
    const plain = (key: string, value: unknown) => {
      if (key === "timeMs" || key === "index" || key === "ageMs") return typeof value;
      if (value instanceof Uint8Array) return { blob: [...value] };
      return typeof value === "bigint" ? `${value}n` : Object.is(value, -0) ? "-0" : value;
    };
    return JSON.parse(JSON.stringify(await call, plain) ?? "null");
  } catch (error) {
    ok(isWalraftError(error), String(error));
    const { code, message, retry, mayHaveCommitted, details } = error;
    // Only HTTP errors include the leader's HTTP address and the constraint name.
    const { leader: _, constraint: __, ...others } = details;
    return { code, message, retry, mayHaveCommitted, details: others };
  }
}

const CALLED = `
  add: (input) => {
    if (input === null) throw new RangeError("nothing to add");
    ask("INSERT INTO t (b) VALUES (?)", JSON.stringify(input));
    walraftPrint("added");
    return input;
  },
  echo: (input) => input`;

/** Runs a fixed sequence of operations with the given client and records the results. */
async function transcript(db: SqlDatabase): Promise<unknown[]> {
  const steps: unknown[] = [];
  const step = async (call: Promise<unknown>) => void steps.push(await seen(call));
  await step(db.query("SELECT 1"));
  await step(db.execute("CREATE TABLE t (a INTEGER PRIMARY KEY, b, at DATETIME, f BOOLEAN)"));
  await step(
    db.execute("INSERT INTO t (b, at, f) VALUES (?, 5, ?), (?, 'now', 7)", ["ä\u{1f600}", true, 2n ** 60n]),
  );
  await step(
    db.execute("INSERT INTO t (b) VALUES (?), (?), (?) RETURNING *", [
      { real: 3 },
      -0,
      new Uint8Array([0, 255]),
    ]),
  );
  await step(db.query("SELECT *, typeof(b) AS b FROM t"));
  await step(db.query("SELECT *, typeof(b) AS b FROM t", [], { rows: "arrays" }));
  await step(db.query(sql`SELECT a FROM t WHERE a <= ${2}`));
  await step(db.query("SELECT :x + $y AS n, @z AS z", { x: 1, "$y": 2.5, "@z": null }));
  await step(db.first("SELECT a FROM t WHERE a = 99"));
  await step(db.query("SELECT a FROM t WHERE 0"));
  await step(
    db.batch([
      "DELETE FROM t WHERE a = 1",
      { sql: "INSERT INTO t (b) VALUES (?) RETURNING a", params: [9007199254740993n] },
      { sql: "SELECT count(*) AS n FROM t" },
    ]),
  );
  const { index } = await db.execute("UPDATE t SET b = 1", [], { idempotencyKey: "once" });
  await step(db.execute("UPDATE t SET b = 1", [], { idempotencyKey: "once" }));
  await step(db.execute("UPDATE t SET b = 2", [], { idempotencyKey: "once" }));
  ok(db.lastIndex >= index);
  await step(db.query("SELECT sum(b) AS s FROM t", [], { level: "index", index }));
  await step(db.query("SELECT sum(b) AS s FROM t", [], { level: "index" }));
  await step(db.query("SELECT sum(b) AS s FROM t", [], { level: "stale", maxAgeMs: 60_000 }));
  await step(db.query("SELECT sum(b) AS s FROM t", [], { asOf: index }));
  await step(db.query("SELECT 1", [], { asOf: new Date(0) }));
  await step(db.query("SELEC 1"));
  await step(db.query("DELETE FROM t"));
  await step(db.query("SELECT ?", [NaN]));
  await step(db.query("SELECT ?", [1, 2]));
  await step(db.query("SELECT :a", { b: 1 }));
  await step(db.query("SELECT ?", [2n ** 63n]));
  await step(db.execute("ATTACH 'x' AS x"));
  await step(db.batch(["INSERT INTO t VALUES (9, 9, 9, 9)", "INSERT INTO t VALUES (9, 9, 9, 9)"]));
  await step(db.batch([]));
  await step(db.first("SELECT count(*) AS n FROM t"));
  const module = deployment("shop", CALLED, ["echo"]);
  await db.execute("CALL modules.deploy(?)", [module]);
  const printed: string[] = [];
  const shop = db.module("shop", { onPrinted: (lines) => printed.push(lines) });
  await step(shop.add!({ bytes: new Uint8Array([0, 255]), big: 2n ** 70n }));
  await step(shop.add!());
  await step(db.module("shop", { level: "stale", maxAgeMs: 60_000 }).echo!([1, "a"]));
  await step(db.module("shop", { asOf: db.lastIndex }).echo!(2));
  await step(db.module("shop", { level: "stale" }).add!(1));
  await step(shop.none!(1));
  await step(Promise.resolve(printed));
  db.close();
  return steps;
}

Deno.test("WireDatabase returns the same results and errors as the HTTP client", async () => {
  await using wire = await WireNode.start();
  const clock = new SystemClock();
  const metrics = new HttpMetrics();
  const handler = createApp({ access: openAccess(wire.node, clock), clock, metrics, version: "1" });
  const http = new HttpServer({ hostname: "127.0.0.1", port: wire.httpPort, handler, clock, metrics });
  try {
    const url = `http://127.0.0.1:${http.port}`;
    const overHttp = await transcript(connect(url, { database: "one", discover: false }));
    const overWire = await transcript(new WireDatabase(wire.address, { database: "one_" }));
    for (const [step, found] of overWire.entries()) {
      // Normalize the database names in messages, and the wording of client-side validation errors.
      const text = JSON.stringify(found).replaceAll("one_", "one").replaceAll(' "params"', "");
      const expected = JSON.stringify(overHttp[step]).replaceAll(' "params"', "");
      strictEqual(withoutBodyWords(text), withoutBodyWords(expected), `step ${step}`);
    }
    deepStrictEqual([overWire.length, overHttp.length], [35, 35]);
  } finally {
    await http.stop(0);
  }
});

/** Removes the message of a validation error, because each protocol names request fields differently. */
const withoutBodyWords = (text: string): string =>
  text.includes('"code":"bad_request"') ? text.replace(/"message":.*"retry"/, '"retry"') : text;

Deno.test("WireDatabase queues calls beyond its connection limit and rejects calls after close()", async () => {
  await using wire = await WireNode.start();
  const db = new WireDatabase(wire.address, { database: "main", connectionsMax: 2 });
  await db.execute("CREATE TABLE t (a)");
  const many = await Promise.all(Array.from({ length: 20 }, (_, index) => db.first(`SELECT ${index} AS n`)));
  deepStrictEqual(many.map((row) => row?.n), Array.from({ length: 20 }, (_, index) => index));
  strictEqual(wire.server.connectionCount, 2);
  await rejects(db.execute("INSERT INTO t VALUES (?)", ["a\0b"]), /params\[0\].*NUL/);
  await rejects(db.query("SELECT 1", [], { level: "stale", index: 1 }), /belongs to level index/);
  for (const asOf of ["2025-11-31T10:00:00Z", "last night"]) {
    await rejects(db.query("SELECT 1", [], { asOf }), /asOf must be a valid time/);
  }
  await rejects(db.execute("INSERT INTO t VALUES (1)", [], { dryRun: true }), /dry_run.*HTTP client/);
  await rejects(db.batch(["DELETE FROM t"], { guard: true }), /guard.*HTTP client/);
  await rejects(
    db.execute("INSERT INTO t VALUES (?)", [new Uint8Array(17 * 1024 * 1024)]),
    (error) => isWalraftError(error, "body_too_large") && !error.mayHaveCommitted,
  );
  strictEqual((await db.first("SELECT count(*) AS n FROM t"))?.n, 0);
  db.close();
  await rejects(db.query("SELECT 1"), /closed/);
});

/** Returns a dialer that drops one connection, just as the first response to a call starts to arrive. */
function breakingDial(): { dial: WireOptions["dial"]; broken: () => number } {
  let broken = 0;
  return {
    broken: () => broken,
    dial: async (hostname, port) => {
      const socket = await Deno.connect({ hostname, port });
      return {
        write: (bytes) => socket.write(bytes),
        close: () => socket.close(),
        async read(into) {
          const count = await socket.read(into);
          if (broken > 0 || into[4] !== ResponseType.head) return count;
          broken++;
          return null;
        },
      };
    },
  };
}

Deno.test("WireDatabase retries a keyed write after a lost connection, and it is applied once (promise 5)", async () => {
  await using wire = await WireNode.start();
  const setup = new WireDatabase(wire.address, { database: "main" });
  await setup.execute("CREATE TABLE t (a INTEGER PRIMARY KEY)");
  const { dial, broken } = breakingDial();
  const db = new WireDatabase(wire.address, { database: "main", dial: dial! });
  const { rows, replayed } = await db.execute("INSERT INTO t DEFAULT VALUES RETURNING a");
  deepStrictEqual([broken(), rows, replayed], [1, [{ a: 1 }], true]);

  const batches = breakingDial();
  const other = new WireDatabase(wire.address, { database: "main", dial: batches.dial! });
  const batch = await other.batch(["INSERT INTO t DEFAULT VALUES", "SELECT max(a) AS m FROM t"]);
  deepStrictEqual([batches.broken(), batch.replayed, batch.results[1]?.rows], [1, true, [{ m: 2 }]]);

  // Without a key, the client must not retry; the caller decides.
  const bare = breakingDial();
  const unkeyed = new WireDatabase(wire.address, {
    database: "main",
    dial: bare.dial!,
    idempotencyKeys: false,
  });
  await rejects(unkeyed.execute("INSERT INTO t DEFAULT VALUES"), (error) => {
    ok(isWalraftError(error, "network_error"));
    return error.mayHaveCommitted && error.retry === "with_key";
  });
  // Reads are retried automatically.
  const reads = breakingDial();
  const reader = new WireDatabase(wire.address, { database: "main", dial: reads.dial! });
  strictEqual((await reader.first("SELECT count(*) AS n FROM t"))?.n, 3);
  strictEqual(reads.broken(), 1);
  for (const each of [setup, db, other, unkeyed, reader]) each.close();
});

Deno.test("WireDatabase detects a stock dqlite server and rejects invalid addresses", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const serving = (async () => {
    for await (const socket of listener) {
      await socket.read(new Uint8Array(64)).catch(() => null);
      // A failure response with code 1005 and the message "unknown". This is how dqlite rejects an unknown
      // request type.
      const bytes = Uint8Array.fromHex("0200000000000000" + "ed03000000000000" + "756e6b6e6f776e00");
      await socket.write(bytes).catch(() => 0);
      await socket.read(new Uint8Array(64)).catch(() => null);
      socket.close();
    }
  })();
  const { port } = listener.addr;
  const db = new WireDatabase(`127.0.0.1:${port}`, { database: "main" });
  await rejects(db.execute("INSERT INTO t VALUES (1)"), (error) => {
    ok(isWalraftError(error, "invalid_answer"), String(error));
    match(error.message, /does not support walraft's protocol extensions/);
    return !error.mayHaveCommitted;
  });
  db.close();
  listener.close();
  await serving;
  for (const address of ["", "nowhere", "http://127.0.0.1:9001", "127.0.0.1:9001/x"]) {
    throws(() => new WireDatabase(address, { database: "main" }), /must be HOST:PORT/);
  }
  const nobody = new WireDatabase(`127.0.0.1:${port}`, { database: "main", attemptsMax: 2 });
  await rejects(nobody.execute("INSERT INTO t VALUES (1)"), (error) => {
    return isWalraftError(error, "network_error") && error.retry === "with_key";
  });
});

Deno.test("WireDatabase probes a node while a slow call has its only connection", async () => {
  await using wire = await WireNode.start();
  const probe = Promise.withResolvers<void>();
  let count = 0;
  const dial: WireOptions["dial"] = async (hostname, port) => {
    if (++count === 1) await probe.promise;
    probe.resolve();
    return await Deno.connect({ hostname, port });
  };
  const db = new WireDatabase(wire.address, { database: "main", connectionsMax: 1, discover: false, dial });
  await db.execute("CREATE TABLE t (a)", [], { idempotencyKey: false });
  db.close();
});
