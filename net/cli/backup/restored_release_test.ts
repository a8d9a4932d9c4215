import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { KeptRelease } from "../../../core/base/tables/compatibility_table.ts";
import { releaseIn, restoreRelease, savedRelease } from "./restored_release.ts";

const TABLE = 'CREATE TABLE t (at TIMESTAMP NULL,\nCONSTRAINT "walraft mysql 1" CHECK (1))';
const trigger = (condition: string): string =>
  `CREATE TRIGGER \`t.at\` AFTER UPDATE ON \`t\` WHEN new.\`at\` IS old.\`at\`${condition}
    BEGIN UPDATE \`t\` SET \`at\` = CURRENT_TIMESTAMP WHERE rowid = new.rowid; END`;

const CASES: Readonly<
  Record<string, readonly [schema: readonly string[], recorded: KeptRelease | undefined, printed: RegExp]>
> = {
  recorded: [[TABLE], "0.4", /^Note/],
  traced: [[TABLE, trigger("")], undefined, /^Warning: .* walraft compat traced --release 0.5\n$/],
  adopted: [[TABLE, trigger("")], "0.5", /^$/],
  newer: [[TABLE, trigger(" AND new.`at` IS NOT CURRENT_TIMESTAMP")], undefined, /^$/],
  unmarked: [["CREATE TABLE t (at TIMESTAMP)"], "0.4", /^$/],
  unknown: [[TABLE], undefined, /^Warning: .* walraft compat unknown --release 0.4\n$/],
};

Deno.test("a restore keeps the release that wrote TIMESTAMP values, or warns that it is unknown", async () => {
  const cluster = await NodeCluster.start(1);
  const { client } = new ClientCluster(cluster);
  for (const [name, [schema, recorded, printed]] of Object.entries(CASES)) {
    const context = { ...capturedContext(), client };
    await cluster.finish(client.createDatabase(name));
    await cluster.finish(client.database(name).batch(schema.map((sql) => ({ sql }))));
    await cluster.finish(restoreRelease(name, () => Promise.resolve(recorded), context));
    match(context.output.err, printed, name);
  }
  const settings = await cluster.finish(client.compatibility());
  deepStrictEqual(Object.keys(CASES).filter((name) => releaseIn(settings, name) === "0.4"), [
    "recorded",
    "traced",
  ]);
  await cluster.close();
});

Deno.test("version 1 of a backup's release file stays readable", async () => {
  const path = await Deno.makeTempFile({ suffix: ".release" });
  try {
    await Deno.writeTextFile(path, '{"version":1,"release":"0.4"}\n');
    strictEqual(await savedRelease(path.replace(/\.release$/, "")), "0.4");
  } finally {
    await Deno.remove(path);
  }
});
