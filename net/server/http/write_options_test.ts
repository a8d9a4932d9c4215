import assert from "node:assert/strict";
import { appFixture, errorOf, send } from "../../../tests/support/http_fixture.ts";

const EXECUTE = "/v1/databases/main/execute";

Deno.test("with guard, a write without WHERE does not reach the node", async () => {
  const fixture = appFixture();
  const guarded = (body: object) => JSON.stringify({ ...body, guard: true });
  const statements = ["DELETE FROM t WHERE id = 1", "DELETE FROM t"];
  const alone = await errorOf(fixture, { target: EXECUTE, body: guarded({ sql: "UPDATE t SET a = 1" }) });
  assert.deepEqual([alone.status, alone.code], [400, "statement_refused"]);
  const batch = { target: "/v1/databases/main/batch", body: guarded({ statements }) };
  assert.equal((await errorOf(fixture, batch)).statement_index, 1);
  assert.deepEqual(fixture.node.writes, []);
  const allowed = guarded({ sql: "UPDATE t SET a = 1 WHERE true" });
  assert.equal((await send(fixture, { target: EXECUTE, body: allowed })).status, 200);
  assert.equal(fixture.node.writes.length, 1);
});

Deno.test("a dry run is passed to the node and flagged in the response", async () => {
  const fixture = appFixture();
  for (
    const [path, body] of [
      [EXECUTE, { sql: "x" }],
      [EXECUTE.replace("execute", "batch"), {
        statements: ["x"],
      }],
    ]
  ) {
    const { text } = await send(fixture, {
      target: path as string,
      body: JSON.stringify({ ...body as object, dry_run: true }),
    });
    assert.equal(JSON.parse(text).dry_run, true);
  }
  assert.deepEqual(fixture.node.writes.map(({ isDry }) => isDry), [true, true]);
});
