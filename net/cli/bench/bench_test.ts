import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { assertRejected } from "../../../tests/support/parsed_line.ts";
import { answer, failure } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { runCommandLine } from "../command_line.ts";
import { customWorkload } from "./custom_workload.ts";
import { bytesPerWrite } from "./leader_traffic.ts";
import { RequestTemplate } from "./request_template.ts";

/** How a node handles a write: whether it stores it, and how it responds. */
const FATES = {
  stored: [true, () => answer({})],
  lost: [false, () => answer({})],
  rejected: [false, () => failure("no_leader")],
  rejectedButStored: [true, () => failure("no_leader")],
  unknown: [false, () => failure("commit_unknown")],
  unknownButStored: [true, () => new Response("Bad gateway", { status: 502 })],
  forbidden: [false, () => failure("forbidden", {}, 403)],
} as const;

/** Runs a standard workload. With several fates, it is interrupted at the last one. */
async function bench(workload: string, ...fates: (keyof typeof FATES)[]) {
  await using node = new SqliteNode();
  const context = capturedContext({ environment: { WALRAFT_DATABASE: "shop" } });
  const serve = node.script;
  const length = fates.length === 1 ? "--duration 1ms --rate 1" : "--duration 1h";
  let writes = 0;
  node.script = async (request) => {
    const { method, path, json } = request;
    if (method === "DELETE" || (method === "POST" && path === "/v1/databases")) return answer({});
    const id = (json?.params as { id?: number } | undefined)?.id;
    if (id === undefined) return serve(request, node);
    const [isStored, respond] = FATES[fates[writes++]!];
    const sql = String(json?.sql).replace(":id", `${id}`);
    if (isStored) await serve(Object.assign(request, { json: { sql } }), node);
    if (writes === fates.length && writes > 1) context.interrupt();
    return respond();
  };
  const line = `bench --url ${node.url} --workload ${workload} --rows 3 --connections 1 --warmup 0 ${length}`;
  const code = await runCommandLine(line.split(" "), context);
  const [name, ...others] = node.databases.keys();
  assert.match(name!, /^bench-\w{16}$/);
  assert.deepEqual(others, []);
  assert.equal(node.seen(`/v1/databases/${name}`).at(-1)?.method, "DELETE");
  const index = node.seen(`/v1/databases/${name}/execute`).find(({ json }) => /INDEX/.test(`${json?.sql}`));
  return { code, text: context.output.out + context.output.err, indexTimeoutMs: index?.json?.timeout_ms };
}

Deno.test("bench: --timeout does not limit the index build", async () => {
  assert.ok(Number((await bench("insert --timeout 20s", "stored")).indexTimeoutMs) > 20_000);
});

for (const workload of ["insert", "update"]) {
  Deno.test(`bench: a lost ${workload} fails the run`, async () => {
    assert.equal((await bench(workload, "stored")).code, 0);
    const { code, text } = await bench(workload, "lost");
    assert.match(text, /Row check +failed: .* has 0 .*, but 1 were acknowledged/);
    assert.equal(code, 1);
  });

  Deno.test(`bench: an ${workload} with an unknown outcome is no mismatch, and Ctrl-C still reports`, async () => {
    const { code, text } = await bench(workload, "unknown", "unknownButStored", "rejected", "stored");
    assert.match(text, /\(interrupted\)[^]*may have committed[^]*Row check +passed/);
    assert.equal(code, 130);
  });
}

Deno.test("bench: an unacknowledged row does not hide a lost one", async () => {
  for (const other of ["unknownButStored", "rejectedButStored"] as const) {
    assert.match((await bench("insert", "lost", other, "stored")).text, /Row check +failed/);
  }
});

Deno.test("bench: a missing permission ends the run with its error", async () => {
  const { code, text } = await bench("insert", "forbidden");
  assert.match(text, /walraft bench: Scripted forbidden/);
  assert.equal(code, 1);
});

Deno.test("bench: rejects options and SQL that cannot take effect", () => {
  assertRejected(/creates its own database/, "bench shop");
  assertRejected(/creates its own database/, "bench --database shop");
  assertRejected(/without a database/, "bench -c VALUES(1)");
  assertRejected(/--workload with --command/, "bench shop -c VALUES(1) --workload read");
  assertRejected(/parameter \?/, "bench shop -c VALUES(?)");
  assertRejected(/one transaction/, "bench shop -c BEGIN");
  assertRejected(/no statement/, "bench shop -c ;");
  assertRejected(/at most 10000000 rows/, "bench --rows 10000001");
});

Deno.test("customWorkload() binds a name to the same value in all statements", () => {
  const [first, second] = ["SELECT :random, 'é?;'", "DELETE FROM t WHERE a IN (:sequence, :random)"];
  const { route, isWrite, fields, nextValues } = customWorkload([`${first}; ${second}`], 1e10)[0]!;
  const values = nextValues();
  const request = new RequestTemplate({ path: "/", body: ["{", ...fields, "}"] }).next(values);
  assert.deepEqual([route, isWrite], ["batch", true]);
  assert.deepEqual(JSON.parse(new TextDecoder().decode(request).split("\r\n\r\n")[1]!).statements, [
    { sql: first, params: { ":random": values[0] } },
    { sql: second, params: { ":random": values[0], ":sequence": 1 } },
  ]);
});

Deno.test("bytesPerWrite() compares only the counters of one leader", () => {
  const until = (term: number) => bytesPerWrite({ term: 2, bytes: 100 }, { term, bytes: 700 }, 3);
  assert.equal(until(2).replicatedBytesPerWrite, 200);
  assert.equal(until(3).notMeasuredReason, "the leader changed");
});
