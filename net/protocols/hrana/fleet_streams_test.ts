import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { replacing } from "../../../core/base/replacing.ts";
import golden from "../../../tests/formats/v10/baton.json" with { type: "json" };
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { ROUTE_HEADER } from "../../common/proxy_headers.ts";

const SCHEMA = "CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t)";
const INSERT = "INSERT INTO t VALUES (NULL, NULL)";
const COUNT = "SELECT count(*) FROM t";

interface Result {
  error?: { code: string; message: string };
  response?: { result?: { rows?: { value: string }[][] } };
}

/** A client behind a proxy, which sends each request to a follower of cluster `a` first. */
class Driver {
  baton: string | null = null;
  /** The clusters that received the last request. */
  route: string[] = [];
  results: Result[] = [];

  constructor(readonly fixture: ClientFleet) {}

  async post(endpoint: string, body: object): Promise<Response> {
    const init = {
      method: "POST",
      headers: { "content-type": "application/json", "x-namespace": "shop" },
      body: JSON.stringify(body),
    };
    for (this.route = ["a"];;) {
      const url = this.fixture.fleet.urlsOf(this.route.at(-1)!).at(-1);
      const response = await this.fixture.fetch(`${url}/${endpoint}`, init);
      if (response.status !== 421) return response;
      this.route.push(response.headers.get(ROUTE_HEADER)!);
    }
  }

  /** Returns each request's error code, its first value or "ok". */
  async send(...requests: (string | object)[]): Promise<string> {
    const response = await this.post("v3/pipeline", {
      baton: this.baton,
      requests: requests.map((each) =>
        typeof each === "string" ? { type: "execute", stmt: { sql: each } } : each
      ),
    });
    const body = await response.json();
    if (!response.ok) return `rejected: ${body.code}`;
    ({ baton: this.baton, results: this.results } = body);
    return this.results.map((each) =>
      each.error?.code ?? each.response?.result?.rows?.[0]?.[0]?.value ?? "ok"
    )
      .join(" ");
  }

  ask(...requests: (string | object)[]): Promise<string> {
    return this.fixture.fleet.finish(this.send(...requests));
  }
}

/** @param beforeWrite delays each write outside a transaction, and each BEGIN IMMEDIATE */
async function start(beforeWrite = (_sql: string): unknown => undefined): Promise<ClientFleet> {
  const fixture = await ClientFleet.start({ a: 2, b: 2 });
  const { fleet } = fixture;
  fixture.accessOf = (node) => {
    const delayed = replacing(node, {
      async write(request) {
        await beforeWrite(request.statements[0]!.sql);
        return await node.write(request);
      },
      async beginTransaction(database, options) {
        if (options.access === "write") await beforeWrite("BEGIN");
        return await node.beginTransaction(database, options);
      },
    });
    return openAccess(delayed, fleet.clock);
  };
  // The first request starts a node's HTTP handler, which also serves forwarded requests.
  for (const url of [...fleet.urlsOf("a"), ...fleet.urlsOf("b")]) await fixture.fetch(`${url}/v3`, {});
  await fleet.execute("a", "shop", SCHEMA);
  return fixture;
}

Deno.test("an idle stream keeps its state across moves, and a write transaction follows its baton", async () => {
  await using fixture = await start();
  const driver = new Driver(fixture);
  await driver.ask("PRAGMA foreign_keys = OFF", { type: "store_sql", sql_id: 1, sql: COUNT });
  for (const [from, to, count] of [["a", "b", 2], ["b", "a", 4]] as const) {
    await fixture.fleet.move("shop", from, to);
    strictEqual(await driver.ask("INSERT INTO t VALUES (NULL, 99)", "BEGIN IMMEDIATE"), "ok ok");
    match(driver.baton!, new RegExp(`^${to}:`));
    strictEqual(await driver.ask(INSERT), "ok");
    strictEqual(await driver.ask("COMMIT", { type: "execute", stmt: { sql_id: 1 } }), `ok ${count}`);
  }
});

Deno.test("a request that meets a move before its first commit is redirected whole, and runs once", async () => {
  const steps = [COUNT, "BEGIN IMMEDIATE", INSERT, "COMMIT"].map((sql) => ({ stmt: { sql } }));
  const moved = Promise.withResolvers<void>();
  await using fixture = await start(() => moved.promise);
  const { fleet } = fixture;
  const open = new Driver(fixture);
  await open.ask("PRAGMA foreign_keys = OFF");
  const requests = [
    ["v3/pipeline", { requests: [{ type: "batch", batch: { steps } }, { type: "close" }] }],
    ["v3/cursor", { baton: open.baton, batch: { steps } }],
    ["v1/batch", { batch: { steps } }],
    ["v1/batch", { batch: { steps: steps.slice(1) } }],
    ["v1/execute", { stmt: { sql: INSERT } }],
    ["", { statements: [COUNT, INSERT] }],
  ] as const;
  const responses = requests.map(async ([endpoint, body]) => {
    const driver = new Driver(fixture);
    const response = await driver.post(endpoint, body);
    return [response.status, driver.route.join(), /MOVED/.test(await response.text())];
  });
  await fleet.advance(100);
  await fleet.move("shop", "a", "b");
  moved.resolve();
  deepStrictEqual(await fleet.finish(Promise.all(responses)), Array(6).fill([200, "a,b", false]));
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[6]]);
});

Deno.test("a request that meets a move after a commit gets an error for each remaining statement", async () => {
  const late = `${INSERT} RETURNING id`;
  const moved = Promise.withResolvers<void>();
  await using fixture = await start((sql) => sql.includes(late) && moved.promise);
  const { fleet } = fixture;
  const [pipelined, scripted] = [new Driver(fixture), new Driver(fixture)];
  const responses = [
    pipelined.send(INSERT, late, INSERT),
    new Driver(fixture).send("SAVEPOINT a", INSERT, "RELEASE a", late),
    scripted.send({ type: "sequence", sql: `BEGIN IMMEDIATE; ${INSERT}; COMMIT; ${late}` }),
  ];
  await fleet.advance(500);
  await fleet.move("shop", "a", "b");
  moved.resolve();
  deepStrictEqual(await fleet.finish(Promise.all(responses)), [
    "ok DATABASE_MOVED DATABASE_MOVED",
    "ok ok ok DATABASE_MOVED",
    "DATABASE_MOVED",
  ]);
  for (const { error } of [...pipelined.results.slice(1, 3), scripted.results[0]!]) {
    match(error!.message, /moved to cluster b after earlier statements were committed/);
  }
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[3]]);
});

Deno.test("an open transaction finishes its reads where it began, and its writes never commit alone", async () => {
  await using fixture = await start();
  const { fleet } = fixture;
  await fleet.move("shop", "a", "b");
  const [reader, writer] = [new Driver(fixture), new Driver(fixture)];
  strictEqual(await reader.ask("BEGIN TRANSACTION READONLY", COUNT), "ok 0");
  strictEqual(await writer.ask("BEGIN", COUNT), "ok 0");
  await fleet.finish(fleet.beginMove("shop", "b", "a"));
  await fleet.execute("a", "shop", INSERT);
  strictEqual(await reader.ask(COUNT, "COMMIT"), "0 ok");
  deepStrictEqual(reader.route, ["a", "b"]);
  strictEqual(await reader.ask(COUNT), "1");
  strictEqual(await writer.ask(INSERT, INSERT), "DATABASE_MOVED DATABASE_MOVED");
  strictEqual(await writer.ask(INSERT, "ROLLBACK"), "SQLITE_ABORT ok");
  strictEqual(await writer.ask(COUNT), "1");
});

Deno.test("a transaction that has run no statement follows a move, and stays a transaction", async () => {
  await using fixture = await start();
  const driver = new Driver(fixture);
  for (const [from, to, end] of [["a", "b", "ROLLBACK"], ["b", "a", "COMMIT"]] as const) {
    await driver.ask("PRAGMA foreign_keys = OFF", "BEGIN");
    await fixture.fleet.move("shop", from, to);
    strictEqual(await driver.ask("INSERT INTO t VALUES (NULL, 99)"), "ok");
    deepStrictEqual(await fixture.fleet.rows(to, "shop", COUNT), [[0]]);
    strictEqual(await driver.ask(end), "ok");
  }
  strictEqual(await driver.ask(COUNT), "1");
});

Deno.test("a baton in a fleet keeps its format, and another cluster continues its empty transaction", async () => {
  await using fixture = await start();
  const driver = new Driver(fixture);
  await driver.ask(...golden.requests);
  const shapeOf = (baton: string) => {
    const [head, state] = baton.split("~") as [string, string];
    const json = new TextDecoder().decode(Uint8Array.fromBase64(state, { alphabet: "base64url" }));
    return [head.replace(/\.\d+\./, ".STREAM.").replace(/[\w-]{22}$/, "MAC"), json.replace(/\d+/, "INDEX")];
  };
  deepStrictEqual(shapeOf(driver.baton!), shapeOf(golden.baton));
  await fixture.fleet.move("shop", "a", "b");
  driver.baton = golden.baton;
  strictEqual(await driver.ask("INSERT INTO t VALUES (NULL, 99)", "ROLLBACK", COUNT), "ok ok 0");
});

Deno.test("a described statement still waits for a move that is about to seal its database", async () => {
  await using fixture = await start();
  const driver = new Driver(fixture);
  await driver.ask("BEGIN", { type: "describe", sql: INSERT });
  const { sealing } = fixture.fleet.cluster("a").leader!.node.member.group.options.store.placements;
  sealing.add("shop");
  const response = driver.send(INSERT, "COMMIT");
  await fixture.fleet.advance(100);
  sealing.delete("shop");
  strictEqual(await fixture.fleet.finish(response), "ok ok");
});

Deno.test("a stream whose state does not fit in its baton passes the proxy, and fails after a move", async () => {
  await using fixture = await start();
  await fixture.fleet.move("shop", "a", "b");
  const driver = new Driver(fixture);
  await driver.ask("PRAGMA foreign_keys = OFF", { type: "store_sql", sql_id: 1, sql: COUNT.padEnd(5_000) });
  strictEqual(await driver.ask(INSERT), "ok");
  await fixture.fleet.move("shop", "b", "a");
  strictEqual(await driver.ask(INSERT), "rejected: BAD_REQUEST");
});

Deno.test("a batch that ran as one write is not redirected when a later statement meets a move", async () => {
  const moved = Promise.withResolvers<void>();
  await using fixture = await start((sql) => sql.startsWith("DELETE") && moved.promise);
  const { fleet } = fixture;
  const driver = new Driver(fixture);
  const steps = ["BEGIN", INSERT, "COMMIT"].map((sql) => ({ stmt: { sql } }));
  const response = driver.send({ type: "batch", batch: { steps } }, "DELETE FROM t");
  await fleet.advance(100);
  await fleet.move("shop", "a", "b");
  moved.resolve();
  strictEqual(await fleet.finish(response), "ok DATABASE_MOVED");
  match(driver.results[1]!.error!.message, /earlier statements were committed/);
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[1]]);
});
