import { deepStrictEqual, equal, match } from "node:assert/strict";
import { sql } from "../../net/client/values/sql_tag.ts";
import { ClientCluster } from "../support/client_cluster.ts";
import { manualSection } from "../support/manual_section.ts";

const PAGE = manualSection("sqlite.md", "Recipes");

Deno.test("the SQL recipes give the results in their comments", () =>
  ClientCluster.with(1, "SELECT 1", async ({ client, db }) => {
    await client.database("other").execute("CREATE TABLE sale AS SELECT 'cap' AS item");
    const code = [...PAGE.matchAll(/```ts\n(.*?)```/gs)].map(([, text]) => text).join("")
      .replace(/^(await [^;]*);\n\/\/ (.*)/gm, "check($1, $2);");
    const program = `export default async (client, db, sql, check) => { ${code} }`;
    const { default: run } = await import(`data:text/javascript,${encodeURIComponent(program)}`);
    let checks = 0;
    await run(client, db, sql, (result: { rows?: unknown }, expected: unknown) => {
      checks++;
      deepStrictEqual(result.rows ?? result, expected);
    });
    equal(checks, PAGE.match(/^\/\/ /gm)?.length);
    match(
      String((await db.first("SELECT id FROM customer"))?.id),
      /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/,
    );
  }));
