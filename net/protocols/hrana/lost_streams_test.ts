import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import golden from "../../../tests/formats/v9/stream_state.json" with { type: "json" };
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { ADMIN } from "../../common/principal.ts";
import { readBaton } from "./baton.ts";
import { ForwardedStream } from "./forwarded_stream.ts";
import { StreamRequest } from "./messages.ts";

const INSERT = "INSERT INTO t VALUES (NULL, NULL)";
const COUNT = "SELECT count(*) FROM t";
const toRequest = (each: string | object) =>
  typeof each === "string" ? { type: "execute", stmt: { sql: each } } : each;

interface Result {
  error?: { code: string };
  response?: { result?: { rows?: { value: string }[][] } };
}

/** A client of node 2 that keeps its baton after an HTTP error, as libSQL's native client does. */
class Driver {
  constructor(readonly fixture: ClientCluster, public baton: string | null = null) {}

  /** Returns each request's error code, its first value or "ok". */
  async ask(...requests: (string | object)[]): Promise<string> {
    const response = await this.fixture.fetch(2, "/v3/pipeline", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ baton: this.baton, requests: requests.map(toRequest) }),
    });
    const body = await response.json();
    if (!response.ok) return `rejected: ${body.code}`;
    this.baton = body.baton;
    return body.results.map((each: Result) =>
      each.error?.code ?? each.response?.result?.rows?.[0]?.[0]?.value ?? "ok"
    )
      .join(" ");
  }
}

type Open = (...requests: (string | object)[]) => Promise<Driver>;

function test(name: string, body: (open: Open, fixture: ClientCluster) => Promise<void>) {
  const schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t ON DELETE CASCADE)";
  Deno.test(name, () =>
    ClientCluster.with(3, schema, (fixture) =>
      body(async (...requests) => {
        const driver = new Driver(fixture);
        match(await driver.ask(...requests), /^[ok\d ]+$/);
        return driver;
      }, fixture)));
}

const sleep = ({ runtime }: ClientCluster, ms: number) => runtime.sleep(ms, new AbortController().signal);

async function crash(fixture: ClientCluster) {
  fixture.kill(fixture.cluster.member(1));
  await sleep(fixture, 3_000);
}

const LOSSES: Record<string, (fixture: ClientCluster) => Promise<unknown>> = {
  "a crash": crash,
  "a restart": (fixture) => Promise.resolve(fixture.serve(fixture.cluster.member(1), 99)),
  "a leadership transfer": ({ cluster }) => cluster.node(1).transferLeadership(3, 5_000),
  "its idle timeout": (fixture) => sleep(fixture, LIMITS.hranaStreamIdleMsMax + 2_000),
};

for (const [loss, lose] of Object.entries(LOSSES)) {
  test(`an idle stream keeps all its state after ${loss}`, async (open, fixture) => {
    const driver = await open(...golden.requests);
    const state = Uint8Array.fromBase64(readBaton(driver.baton!)!.state!, { alphabet: "base64url" });
    deepStrictEqual(JSON.parse(new TextDecoder().decode(state)), golden.state);
    await lose(fixture);
    // The stream has foreign keys off.
    if (loss === "its idle timeout") strictEqual(await driver.ask("SELECT 1"), "rejected: BAD_REQUEST");
    strictEqual(await driver.ask("DELETE FROM main.t WHERE id = 1", "DELETE FROM t"), "ok SQLITE_UNKNOWN");
    strictEqual(readBaton(driver.baton!)!.member, fixture.cluster.leaderId);
    const reads = ["SELECT last_insert_rowid()", "PRAGMA statement_timeout", "PRAGMA legacy_alter_table"];
    strictEqual(await driver.ask(...reads, { type: "execute", stmt: { sql_id: 1 } }), "2 7000 1 1");
  });
}

test("a write that is sent twice with one baton runs once", async (open, fixture) => {
  const driver = await open(INSERT);
  const duplicate = new Driver(fixture, driver.baton);
  await driver.ask(INSERT);
  strictEqual(await duplicate.ask(INSERT), "rejected: BAD_REQUEST");
  strictEqual(await duplicate.ask(COUNT), "2");
});

for (const begin of ["BEGIN", "SAVEPOINT a"]) {
  test(`after ${begin} and a crash, statements fail until ROLLBACK`, async (open, fixture) => {
    const driver = await open("PRAGMA foreign_keys = OFF", begin, INSERT, COUNT);
    await crash(fixture);
    for (const sql of [INSERT, COUNT, "ROLLBACK TO a", "RELEASE a", INSERT]) {
      match(await driver.ask(sql), /^rejected/);
    }
    strictEqual(await driver.ask({ type: "describe", sql: "ROLLBACK" }), "ok");
    strictEqual(await driver.ask(INSERT, "ROLLBACK", COUNT, "PRAGMA foreign_keys"), "SQLITE_ABORT ok 0 0");
  });
}

test("ROLLBACK fails once if it would confirm a provisional result", async (open, fixture) => {
  const driver = await open("BEGIN", INSERT);
  await crash(fixture);
  strictEqual(await driver.ask("ROLLBACK"), "NO_LEADER");
  strictEqual(await driver.ask(INSERT, COUNT), "ok 1");
});

test("ROLLBACK never reports success for a transaction that committed", async (open, fixture) => {
  const driver = await open("BEGIN", INSERT, COUNT);
  const copy = () => new Driver(fixture, driver.baton);
  const commit = copy().ask("COMMIT");
  strictEqual(await copy().ask("ROLLBACK"), "COMMIT_UNKNOWN");
  strictEqual(await commit, "ok");
  await crash(fixture);
  strictEqual(await driver.ask("ROLLBACK", COUNT), "COMMIT_UNKNOWN 1");
});

test("a stream is never revived with unknown settings, but can be ended", async (open, fixture) => {
  const large = await open({ type: "store_sql", sql_id: 1, sql: "SELECT 1".padEnd(3_500) });
  const [off, plain] = [await open("PRAGMA foreign_keys = OFF"), await open(INSERT)];
  const withState = ({ baton }: Driver, state: string) => new Driver(fixture, baton!.replace(/~.*/, state));
  await crash(fixture);
  for (
    const driver of [large, withState(off, ""), withState(off, "~x"), withState(off, `~${btoa('{"new":1}')}`)]
  ) {
    for (const sql of [INSERT, "ROLLBACK", "BEGIN"]) match(await driver.ask(sql), /^rejected/);
    strictEqual(await driver.ask("ROLLBACK", { type: "close" }), "COMMIT_UNKNOWN ok");
  }
  // A baton without state shows that the settings are the defaults, but has no counters.
  const rowid = "SELECT last_insert_rowid()";
  strictEqual(await withState(plain, "").ask(rowid, INSERT, rowid), "SQLITE_UNKNOWN ok 2");
});

test("a WebSocket's ROLLBACK is in doubt only after its own COMMIT", async (_, fixture) => {
  const service = fixture.serve(fixture.cluster.member(2));
  const open = () => {
    const stream = new ForwardedStream(service, "main", ADMIN);
    return (sql: string) => stream.respond(StreamRequest.parse(toRequest(sql)), new AbortController().signal);
  };
  const [plain, committing] = [open(), open()];
  for (const run of [plain, committing]) await run("BEGIN");
  await crash(fixture);
  await fixture.db.execute(INSERT);
  await plain("ROLLBACK");
  await rejects(committing("COMMIT"), { code: "commit_unknown" });
  await rejects(committing("ROLLBACK"), /if you sent COMMIT/);
  for (const run of [plain, committing]) await run(INSERT);
});
