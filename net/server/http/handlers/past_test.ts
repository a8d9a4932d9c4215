import assert from "node:assert/strict";
import { appFixture, errorOf, send } from "../../../../tests/support/http_fixture.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { History, RestoreAsOfAnswer, RollbackAnswer } from "../../api/response_schemas.ts";
import { Access } from "../../access/access.ts";
import { GrantRules } from "../../access/provider/grant_rules.ts";
import type { ProviderTokens } from "../../access/provider/provider_tokens.ts";

const RESTORE = { method: "POST", target: "/v1/databases/shop/restore" };

Deno.test("a restore reports the point in time that it found and its source", async () => {
  const fixture = appFixture();
  const body = '{"as_of":"2026-11-21T10:00:00+01:00","from":"main","timeout_ms":9}';
  const { status, text } = await send(fixture, { ...RESTORE, body });
  assert.equal(status, 200);
  assert.deepEqual(RestoreAsOfAnswer.parse(JSON.parse(text)), {
    index: 18,
    pages: 3,
    page_size: 4096,
    shows: { time: "2023-11-14T22:13:20.000Z", index: 9, source: "archive" },
    damaged_files: ["shop/0000/x.ltx"],
  });
  await send(fixture, { ...RESTORE, body: '{"as_of":7,"replace":true}' });
  assert.deepEqual(fixture.node.calls, [
    `restoreAsOf(shop, {"from":"main","asOf":{"wallMs":${
      Date.UTC(2026, 10, 21, 9)
    }},"replace":false,"timeoutMs":9})`,
    'restoreAsOf(shop, {"asOf":{"index":7},"replace":true,"timeoutMs":30000})',
  ]);
});

Deno.test("a restore requires as_of and replaces a database only on request", async () => {
  const fixture = appFixture();
  const target = "/v1/databases/main/restore";
  const exists = await errorOf(fixture, { ...RESTORE, target, body: '{"as_of":7}' });
  assert.deepEqual([exists.status, exists.code], [409, "database_exists"]);
  for (
    const [body, field] of [
      ['{"as_of":1,"keep_as":"a"}', "keep_as"],
      ['{"replace":true}', "as_of"],
      ['{"as_of":"yesterday"}', "as_of"],
      ['{"as_of":1,"from":"../x"}', "from"],
    ]
  ) {
    const error = await errorOf(fixture, { ...RESTORE, body: body! });
    assert.deepEqual([error.code, error.field], ["bad_request", field]);
  }
});

Deno.test("history lists a database's changes, optionally until a given time", async () => {
  const fixture = appFixture();
  const target = "/v1/databases/main/history";
  assert.deepEqual(History.parse(JSON.parse((await send(fixture, { target })).text)), {
    changes: [
      { time: "2020-09-13T12:26:40.000Z", index: null, bytes: 5_000, source: "archive" },
      { time: "2023-11-14T22:13:20.000Z", index: 9, bytes: 8_192, source: "log" },
    ],
  });
  await send(fixture, { target: `${target}?until=2026-11-21T10:00:00Z` });
  assert.deepEqual(fixture.node.calls, ["changes(main)", `changes(main, ${Date.UTC(2026, 10, 21, 10)})`]);
  assert.equal((await errorOf(fixture, { target: `${target}?until=7` })).field, "until");
  assert.equal((await errorOf(fixture, { target: "/v1/databases/none/history" })).code, "database_not_found");
});

Deno.test("a branch requires a name and accepts a point in time", async () => {
  const fixture = appFixture();
  const request = { method: "POST", target: "/v1/databases/main/branches" };
  const { status, text } = await send(fixture, { ...request, body: '{"name":"test"}' });
  assert.deepEqual([status, RestoreAsOfAnswer.parse(JSON.parse(text)).shows.index], [201, 9]);
  await send(fixture, { ...request, body: '{"name":"before","as_of":7,"timeout_ms":9}' });
  assert.deepEqual(fixture.node.calls, [
    'branch(main, {"name":"test","timeoutMs":30000})',
    'branch(main, {"name":"before","asOf":{"index":7},"timeoutMs":9})',
  ]);
  for (const body of ["{}", '{"name":"../x"}']) {
    assert.equal((await errorOf(fixture, { ...request, body })).field, "name");
  }
});

Deno.test("a rollback targets a point in time or a database, and keeps the old state under an unused name", async () => {
  const fixture = appFixture();
  const long = "x".repeat(64);
  fixture.node.databases.set(long, new Uint8Array(0));
  const request = (body: string, name = "main") => ({
    method: "POST",
    target: `/v1/databases/${name}/rollback`,
    body,
  });
  const rollBack = async (body: string, name?: string) =>
    RollbackAnswer.parse(JSON.parse((await send(fixture, request(body, name))).text));
  const first = await rollBack('{"as_of":7}');
  assert.match(first.kept_as, /^main-undone-\d{8}-\d{6}$/);
  assert.equal(first.shows?.index, 9);
  assert.equal((await rollBack('{"as_of":7}')).kept_as, `${first.kept_as}-2`);
  assert.match((await rollBack('{"as_of":7}', long)).kept_as, /^x{41}-undone-\d{8}-\d{6}$/);
  const chosen = '{"to":"other","keep_as":"kept"}';
  assert.deepEqual(await rollBack(chosen), { index: 18, kept_as: "kept", shows: null, damaged_files: [] });
  assert.equal((await errorOf(fixture, request(chosen))).code, "database_exists");
  for (const body of ["{}", '{"as_of":7,"to":"other"}']) {
    assert.equal((await errorOf(fixture, request(body))).field, "as_of");
  }
});

Deno.test("resuming a copy whose name matches a grant needs a confirmation", async () => {
  const { node, clock } = appFixture();
  const describe = node.describeDatabase.bind(node);
  node.describeDatabase = async (name) => ({
    ...await describe("main"),
    ...name !== "team-live" && { isPaused: true },
  });
  const rules = new GrantRules([{ prefix: "team-", claim: "teams", suffix: "", modules: ["desk"] }]);
  const provider = { rules } as ProviderTokens;
  const fixture = appFixture({ access: new Access(node, { clock, random: new SeededRandom(1), provider }) });
  const resume = async (name: string, body = "{}") =>
    (await send(fixture, { method: "POST", target: `/v1/databases/${name}/resume`, body })).text;
  assert.match(await resume("team-copy"), /"teams\\" claim selects it.*"field":"confirm"/);
  assert.equal(await resume("team-live"), '{"was_paused":false}');
  assert.equal(await resume("team-copy", '{"confirm":true}'), '{"was_paused":true}');
  await resume("copy-team");
  assert.deepEqual(node.calls.filter((call) => call.startsWith("resume")), [
    "resume(team-copy)",
    "resume(copy-team)",
  ]);
});
