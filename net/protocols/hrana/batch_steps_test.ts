import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { replacing } from "../../../core/base/replacing.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { PipelineRequest } from "./messages.ts";
import { HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";

const SCHEMA = [
  "CREATE TABLE parent (id INTEGER PRIMARY KEY, a UNIQUE)",
  "CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
  "CREATE TABLE owned (parent REFERENCES parent ON DELETE CASCADE)",
  "CREATE TABLE pair (k PRIMARY KEY, v) WITHOUT ROWID",
  "CREATE TABLE typed (a INT CHECK (a <> 3)) STRICT",
  "CREATE TABLE log (x)",
  "CREATE TRIGGER logged AFTER INSERT ON child BEGIN INSERT INTO log VALUES (new.id); END",
  "CREATE VIEW shown AS SELECT * FROM log",
  "CREATE TRIGGER instead INSTEAD OF INSERT ON shown BEGIN INSERT INTO log VALUES (new.x); END",
  "CREATE VIRTUAL TABLE words USING fts5(t)",
];
const VALUES = [
  { type: "null" },
  { type: "integer", value: "-9223372036854775808" },
  { type: "float", value: 3 },
  { type: "text", value: "é\0 returning" },
  { type: "blob", base64: "AP8" },
];
/** Each `#` becomes a random number, and each `?` gets a random value. */
const WRITES = [
  "INSERT INTO parent (a) VALUES (random() * 0 + # * 100 + #)",
  "INSERT OR IGNORE INTO parent VALUES (#, ?)",
  "REPLACE INTO parent VALUES (#, #)",
  "INSERT INTO child (parent) VALUES (#)",
  "INSERT INTO owned VALUES (#)",
  "UPDATE parent SET a = a + 1000 WHERE id = #",
  "DELETE FROM child WHERE id % 7 = #",
  "WITH one (k) AS (VALUES (#)) INSERT INTO pair SELECT k, ? FROM one WHERE 1 ON CONFLICT DO UPDATE SET v = k",
  "INSERT INTO log VALUES (last_insert_rowid() || ' ' || changes() || ' ' || total_changes())",
  "INSERT INTO shown VALUES (?)",
  "INSERT INTO words VALUES ('returning #')",
  "REPLACE INTO log (rowid, x) VALUES (# * 900719925474099301, ?)",
  "INSERT INTO typed VALUES (#)",
];
const OTHERS = [
  "INSERT INTO typed VALUES (?)",
  "INSERT INTO missing VALUES (1)",
  "INSERT INTO parent (a) VALUES (NULL) RETURNING id",
  "WITH one AS (SELECT 1) SELECT count(*) FROM parent",
  "INSERT OR ROLLBACK INTO parent VALUES (1, 1)",
  "INSERT OR FAIL INTO parent VALUES (NULL, NULL), (1, 1)",
  "INSERT INTO log VALUES (:unbound)",
  "DELETE FROM log; DELETE FROM log",
  "DELETE FROM sqlite_schema",
  "COMMIT",
];
const SETTINGS = ["PRAGMA foreign_keys = OFF", "PRAGMA defer_foreign_keys = ON", "BEGIN", ...WRITES];
const COUNTERS = "SELECT last_insert_rowid(), changes(), total_changes()";
const INSERT = { sql: "INSERT INTO log VALUES (1)" };

const execute = (stmt: object): object => ({ type: "execute", stmt });

/** Returns the request that a driver's `batch()` sends. */
function batchOf(begin: string, statements: readonly object[], hasConditions = true): object {
  const all = [{ sql: begin }, ...statements, { sql: "COMMIT" }];
  const isOpen = { type: "not", cond: { type: "is_autocommit" } };
  const steps = all.map((stmt, at) =>
    at === 0 || !hasConditions
      ? { stmt }
      : { stmt, condition: { type: "and", conds: [{ type: "ok", step: at - 1 }, isOpen] } }
  );
  const failed = { type: "not", cond: { type: "ok", step: all.length - 1 } };
  return { type: "batch", batch: { steps: [...steps, { stmt: { sql: "ROLLBACK" }, condition: failed }] } };
}

/** A node's libSQL service, which counts the batches that it tries as one write. */
class Server {
  attempts = 0;
  readonly #service: HranaService;

  /** @param isPlain whether every such attempt fails */
  constructor(cluster: NodeCluster, id: number, isPlain = false) {
    const node: NodeService = cluster.node(id);
    const { clock } = cluster.network;
    const counting = replacing(node, {
      write: (request) => {
        if (request.kind !== "batch") return node.write(request);
        this.attempts++;
        return isPlain ? Promise.reject(new NodeError("sql_error", "Not now")) : node.write(request);
      },
    });
    this.#service = new HranaService(node, openAccess(counting, clock), true, clock, new SeededRandom(id));
  }

  /** Returns the results as JSON, or the code of the error that failed the whole request. */
  post(requests: readonly object[], signal = new AbortController().signal): Promise<string> {
    const request = PipelineRequest.parse({ requests: [...requests, { type: "close" }] });
    return this.#service.handle({ database: "main", kind: "pipeline", request }, signal).then(
      (json) => JSON.stringify(JSON.parse(new TextDecoder().decode(joinJson(json))).results),
      (error: NodeError) => error.code.toUpperCase(),
    );
  }
}

async function start(size: number, schema = SCHEMA): Promise<NodeCluster & AsyncDisposable> {
  const cluster = await NodeCluster.start(size);
  for (const sql of schema) await cluster.execute(sql);
  return Object.assign(cluster, { [Symbol.asyncDispose]: () => cluster.close() });
}

function randomRequests(random: SeededRandom): object[] {
  const statement = (forms: readonly string[]): object => {
    const sql = random.pick(forms).replaceAll("#", () => String(random.integer(0, 9)));
    return { sql, args: sql.includes("?") ? [random.pick(VALUES)] : [] };
  };
  const statements = Array.from(
    { length: random.integer(1, 5) },
    () => statement(random.chance(0.07) ? OTHERS : WRITES),
  );
  const begin = random.pick([
    "BEGIN IMMEDIATE",
    "BEGIN IMMEDIATE",
    "BEGIN",
    "BEGIN",
    "BEGIN TRANSACTION READONLY",
  ]);
  return [
    ...random.chance(0.4) ? [execute(statement(SETTINGS))] : [],
    batchOf(begin, statements, random.chance(0.8)),
    execute({ sql: COUNTERS }),
    ...["BEGIN", "INSERT INTO owned VALUES (99)", "ROLLBACK"].map((sql) => execute({ sql })),
  ];
}

for (const mode of ["OFF", "ON"]) {
  Deno.test(`random batches give the same results as their steps, with concurrent transactions ${mode}`, async () => {
    const schema = [...SCHEMA, `PRAGMA concurrent_transactions = ${mode}`];
    await using first = await start(1, schema);
    await using second = await start(1, schema);
    const [whole, plain] = [new Server(first, 1), new Server(second, 1, true)];
    const compare = async (requests: readonly object[]): Promise<void> =>
      strictEqual(
        await first.finish(whole.post(requests)),
        await second.finish(plain.post(requests)),
        JSON.stringify(requests),
      );
    const random = new SeededRandom(mode.length);
    for (let count = 0; count < 200; count++) await compare(randomRequests(random));
    const tables = ["parent", "child", "owned", "pair", "typed", "log", "words"];
    await compare(tables.map((table) => execute({ sql: `SELECT * FROM ${table}` })));
    ok(whole.attempts > 80, String(whole.attempts));
  });
}

Deno.test("a batch that waits for the write lock ends as its steps would, and as soon", async () => {
  await using cluster = await start(1, ["CREATE TABLE log (x)"]);
  const wait = async (begin: string, end: string, isPlain: boolean): Promise<string> => {
    const holder = await cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 1_000 });
    const client = new AbortController();
    const requests = [batchOf(begin, [INSERT]), execute({ sql: "SELECT 1" })];
    let response = "";
    new Server(cluster, 1, isPlain).post(requests, client.signal).then((text) => response = text);
    await cluster.advance(100);
    if (end === "disconnect") client.abort();
    if (end === "cancel") {
      const { activities } = await cluster.node(1).activity("main");
      await cluster.node(1).cancel("main", activities.find(({ state }) => state === "waits_for_writer")!.id);
    }
    for (let ms = 0; ms <= LIMITS.requestMsDefault && response === ""; ms += 5_000) {
      await cluster.finish(holder.run({ sql: "SELECT 1", parameters: [] }, { ...AS_ROWS, timeoutMs: 1_000 }));
      await cluster.advance(5_000, 100);
    }
    await holder.rollback();
    return response;
  };
  for (const begin of ["BEGIN IMMEDIATE", "BEGIN"]) {
    match(await wait(begin, "disconnect", false), /CANCELLED/);
    for (const end of ["timeout", "cancel"]) {
      const [whole, plain] = [await wait(begin, end, false), await wait(begin, end, true)];
      match(whole, end === "cancel" ? /CANCELLED/ : /TIMEOUT/);
      // A write's error names the leader, and has its own message for a cancellation.
      const differing = end === "cancel" ? /"message":"[^"]*"|,"leader":"[^"]*"/g : /,"leader":"[^"]*"/g;
      strictEqual(whole.replaceAll(differing, ""), plain.replaceAll(differing, ""));
    }
  }
  deepStrictEqual(await cluster.rows(1, "SELECT * FROM log"), []);
});

Deno.test("a batch commits at most once if its leader fails at any message, and reports what is known", async () => {
  const outcomes = new Set<string>();
  for (const entry of [1, 2]) {
    for (const fault of ["crash", "partition"]) {
      for (let messages = 0; messages < 5; messages++) {
        // The client of a crashed node receives no response.
        if (entry === 1 && fault === "crash") continue;
        await using cluster = await start(3, ["CREATE TABLE log (x)"]);
        const servers = [1, 2, 3].map((id) => new Server(cluster, id));
        let left = messages;
        cluster.network.onSend = () => {
          if (left-- !== 0) return;
          queueMicrotask(() => fault === "crash" ? cluster.crash(1) : cluster.network.partition([1], [2, 3]));
        };
        const requests = [batchOf("BEGIN IMMEDIATE", [INSERT, INSERT])];
        const response = await cluster.finish(servers[entry - 1]!.post(requests));
        const outcome = /COMMIT_UNKNOWN/.test(response)
          ? "unknown"
          : /"code"/.test(response)
          ? "failed"
          : "committed";
        await cluster.advance(3_000);
        const count = (await cluster.rows(2, "SELECT * FROM log")).length;
        ok(
          { unknown: [0, 2], failed: [0], committed: [2] }[outcome].includes(count),
          `${count}: ${response}`,
        );
        outcomes.add(`${outcome} ${count}`);
      }
    }
  }
  ok(outcomes.has("unknown 2"), [...outcomes].join());
});

Deno.test("after a batch with an unknown outcome, no step runs again and the counters are unknown", async () => {
  await using cluster = await start(3, ["CREATE TABLE log (x)"]);
  const server = new Server(cluster, 1);
  cluster.network.partition([1], [2, 3]);
  const readsRowid = batchOf("BEGIN", [{ sql: "INSERT INTO log VALUES (last_insert_rowid())" }]);
  const response = server.post([
    batchOf("BEGIN", [INSERT]),
    execute({ sql: "SELECT changes()" }),
    readsRowid,
  ]);
  const [batch, query] = JSON.parse(await cluster.finish(response));
  strictEqual(batch.error.code, "COMMIT_UNKNOWN");
  match(query.error.message, /a batch had an unknown outcome/);
  strictEqual(server.attempts, 1);
});
