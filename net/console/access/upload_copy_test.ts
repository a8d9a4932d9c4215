import { deepEqual, equal } from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { keepCopy } from "./upload_copy.ts";

Deno.test("a database is copied before a file without tables replaces it", async () => {
  await ClientCluster.with(1, "CREATE TABLE book AS SELECT 'Emma' AS title", async ({ client }) => {
    const fileOf = async (name: string): Promise<Blob> =>
      await new Response(client.database(name).backup()).blob();
    equal(await keepCopy(client, "main", await fileOf("main")), undefined);

    await client.database("empty").execute("CREATE VIEW v AS SELECT 1");
    const file = await fileOf("empty");
    const copy = await keepCopy(client, "main", file);
    await client.database("main").restore(await file.bytes());
    deepEqual((await client.database(copy!).query("SELECT * FROM book")).rows, [{ title: "Emma" }]);
  });
});
