import assert from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import { appFixture, errorOf, send } from "../../../../tests/support/http_fixture.ts";
import { DatabaseList } from "../../api/response_schemas.ts";

function fixtureWith(names: readonly string[]) {
  const fixture = appFixture();
  const [content] = fixture.node.databases.values();
  fixture.node.databases.clear();
  for (const name of names) fixture.node.databases.set(name, content!);
  const list = async (query: string): Promise<string[]> => {
    const { text } = await send(fixture, { target: `/v1/databases${query}` });
    return DatabaseList.parse(JSON.parse(text)).databases.map(({ name }) => name);
  };
  return { fixture, list };
}

Deno.test("the database list is paginated, including names that are all digits", async () => {
  const { fixture, list } = fixtureWith(["007", "01", "7", "70", "shop"]);
  assert.deepEqual(await list("?after=007&limit=2"), ["01", "7"]);
  assert.deepEqual(await list("?prefix=7"), ["7", "70"]);
  assert.deepEqual(await list("?prefix=x"), []);
  for (const [name, value] of [["limit", "0"], ["limit", "all"], ["after", "x".repeat(65)]]) {
    const { code, field } = await errorOf(fixture, { target: `/v1/databases?${name}=${value}` });
    assert.deepEqual([code, field], ["bad_request", name]);
  }
});

Deno.test("encoding a long database list yields to the event loop", async () => {
  const names = Array.from({ length: LIMITS.databasesListedPerTurn + 1 }, (_, i) => `tenant-${i}`).sort();
  const { fixture, list } = fixtureWith(names);
  let found: string[] | undefined;
  const listed = list("").then((all) => found = all);
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(found, undefined);
  fixture.clock.advance(0);
  assert.deepEqual(await listed, names);
});
