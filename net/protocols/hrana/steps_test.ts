import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { bodyText, request, type RequestParts } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { BodySpace } from "../../server/http/read_body.ts";
import { HranaHttp } from "./http.ts";
import { HranaService } from "./service.ts";
import { readStep } from "./steps.ts";

const INSERT = "INSERT INTO t (v) VALUES (?) RETURNING id, v, typeof(v)";
const WRITER: Principal = { id: undefined, role: "client", grants: [{ database: "main", right: "write" }] };
const READER: Principal = { id: undefined, role: "client", grants: [{ database: "main", right: "read" }] };
const text = (value: string) => ({ type: "text", value });

function bodyOf(baton: string | undefined, sql: string, args: unknown[] = []) {
  return JSON.stringify({
    baton,
    requests: [{ type: "batch", batch: { steps: [{ stmt: { sql, args } }] } }],
  });
}

/** @param suffix a space keeps every request from being recognized as a step */
async function start(setting: string, suffix = "", size = 1) {
  const cluster = await NodeCluster.start(size);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)"));
  await cluster.finish(cluster.write(1, `PRAGMA concurrent_transactions = ${setting}`));
  const [node, { clock }] = [cluster.node(1), cluster.network];
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const [http, space] = [new HranaHttp(service, "1"), new BodySpace(service.memory.requests)];
  const handle = service.handle.bind(service);
  const fixture = {
    cluster,
    service,
    principal: WRITER,
    baton: undefined as string | undefined,
    routed: 0,
    transcript: [] as string[],
    async send(sql: string, args?: unknown[], parts: RequestParts = {}) {
      const body = bodyOf(fixture.baton, sql, args) + suffix;
      const sent = request({ target: "/v1/databases/main/v3/pipeline", body, ...parts });
      const response = await cluster.finish(Promise.resolve(http.serve(sent, fixture.principal, space)!));
      const json = await bodyText(response);
      if (response.status === 200) fixture.baton = JSON.parse(json).baton ?? undefined;
      fixture.transcript.push(`${sql}: ${response.status} ${response.headers} ${json}`);
      return json;
    },
    async [Symbol.asyncDispose]() {
      await cluster.finish(service.close());
      await cluster.close();
    },
  };
  service.handle = (...values) => (fixture.routed++, handle(...values));
  return fixture;
}

type Fixture = Awaited<ReturnType<typeof start>>;

const SCRIPTS: Record<string, (fixture: Fixture) => Promise<void>> = {
  async "values and errors"({ send }) {
    const values = [
      text('é "]}}]}}]} \\ \n'),
      { type: "integer", value: "9223372036854775807" },
      { type: "integer", value: "9223372036854775808" },
      { type: "float", value: 1e20 },
      { type: "blob", base64: "AAE=" },
      { type: "blob", base64: "?" },
      { type: "null" },
      text("same"),
      text("same"),
    ];
    for (const value of values) await send(INSERT, [value]);
    for (const sql of [INSERT, 'SELECT "é"', "SELECT 1; COMMIT", "", "DELETE FROM t WHERE id = 1"]) {
      await send(sql);
    }
    await send("INSERT OR ROLLBACK INTO t (v) VALUES ('same')");
    await send(INSERT, [text("after the rollback")]);
  },
  async "a used or forged baton"(fixture) {
    const { baton: used, send } = fixture;
    await send(INSERT, [text("a")]);
    const next = fixture.baton!;
    for (const baton of [used, next.replace(/\.[\w-]{22}/, `.${"A".repeat(22)}`), next]) {
      fixture.baton = baton;
      await send(INSERT, [text("b")]);
    }
  },
  async "other clients"(fixture) {
    for (const principal of [ADMIN, { ...WRITER, isEndUser: true } as const, WRITER]) {
      fixture.principal = principal;
      await fixture.send(INSERT, [text("a")]);
    }
    await fixture.send("COMMIT");
    [fixture.principal, fixture.baton] = [READER, undefined];
    await fixture.send("BEGIN");
    match(await fixture.send(INSERT, [text("b")]), /forbidden|read_only/);
  },
  async "other headers and paths"({ send }) {
    await send(INSERT, [text("a")], { headers: { "content-type": "text/plain" } });
    await send(INSERT, [text("b")], { headers: { "content-encoding": "br" } });
    for (const path of ["%20/v3/pipeline", "main/v3/cursor", "main/v3/pipeline"]) {
      await send(INSERT, [text("c")], { target: `/v1/databases/${path}` });
    }
  },
  async "a disconnected client"({ send }) {
    await send(INSERT, [text("a")]);
    match(await send(INSERT, [text("b")], { signal: AbortSignal.abort() }), /^\{"baton":null/);
  },
};

for (const setting of ["ON", "OFF"]) {
  for (const [name, script] of Object.entries(SCRIPTS)) {
    Deno.test(`a step gets the response of an ordinary request: ${name}, concurrency ${setting}`, async () => {
      const run = async (suffix: string) => {
        await using fixture = await start(setting, suffix);
        await fixture.send("BEGIN");
        await script(fixture);
        await fixture.send("COMMIT");
        await fixture.send("SELECT * FROM t");
        return fixture;
      };
      const [steps, ordinary] = [await run(""), await run(" ")];
      deepStrictEqual(steps.transcript, ordinary.transcript);
      ok(steps.routed < ordinary.routed, "no request was recognized as a step");
    });
  }
}

Deno.test("a stopping node waits for a transaction during and between its steps", async () => {
  await using fixture = await start("ON");
  const { send, service } = fixture;
  const isDrained = () => [...service.drain.sessions].every((each) => each.drain());
  await send("BEGIN");
  const running = send(INSERT, [text("a")]);
  equal(isDrained(), false);
  await running;
  equal(isDrained(), false);
  await send("COMMIT");
  await send(INSERT, [text("b")]);
  deepStrictEqual([isDrained(), fixture.routed], [true, 3]);
});

Deno.test("a libSQL driver's request, and a request to a former leader, are routed as usual", async () => {
  await using fixture = await start("ON", "", 2);
  const { send, cluster } = fixture;
  await send("BEGIN");
  await send("SELECT 1");
  equal(fixture.routed, 1);
  await send("SELECT 1", [], { headers: { "x-libsql-client-version": "another-client-1" } });
  equal(fixture.routed, 2);
  await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
  await send("SELECT 1");
  equal(fixture.routed, 3);
});

Deno.test("readStep() accepts only a whole, short body with one statement that cannot commit", () => {
  const read = (body: string) => readStep(new TextEncoder().encode(body));
  const body = bodyOf("1.2", "SELECT ?", [text("a")]);
  deepStrictEqual(read(body)?.args, [text("a")]);
  const others = [
    `${body}x`,
    body.replace('"args":', '"args":[],"named_args":'),
    body.replace('"args":', '"args":[]}},{"stmt":{"sql":"COMMIT","args":'),
    body.replace("SELECT ?", "SELECT \\x"),
    ...["COMMIT", "RELEASE a", `SELECT '${"x".repeat(5_000)}'`].map((sql) => bodyOf("1.2", sql)),
  ];
  for (const other of others) equal(read(other), undefined, other);
});

Deno.test("the client sends each statement between its first and COMMIT as a step", () =>
  ClientCluster.with(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)", async (fixture) => {
    const areSteps: boolean[] = [];
    fixture.onPipeline = (body) => void areSteps.push(readStep(new TextEncoder().encode(body)) !== undefined);
    await fixture.db.transaction(async (tx) => {
      for (const value of [1, "a"]) await tx.execute(INSERT, [value]);
      await tx.query("select * from t");
    });
    deepStrictEqual(areSteps, [false, true, true, false]);
  }));
