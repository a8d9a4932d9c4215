import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { DEFAULT_SQL_MODE } from "../../../core/base/tables/mysql_meaning.ts";
import { WalraftError } from "../../client/mod.ts";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { storeSettings } from "../../../tests/support/old_settings.ts";
import type { StoredRelease } from "../../../core/base/tables/compatibility_table.ts";
import { restoreClusterRelease, restoreRelease, savedRelease, saveRelease } from "./restored_release.ts";

const TABLE = 'CREATE TABLE t (at TIMESTAMP NULL,\nCONSTRAINT "walraft mysql 1" CHECK (1))';
const trigger = (
  condition: string,
): string => `CREATE TRIGGER \`t.at\` AFTER UPDATE ON \`t\` WHEN new.\`at\` IS old.\`at\`${condition}
    BEGIN UPDATE \`t\` SET \`at\` = CURRENT_TIMESTAMP WHERE rowid = new.rowid; END`;

const CASES: Readonly<
  Record<string, readonly [schema: readonly string[], recorded: StoredRelease | undefined, printed: RegExp]>
> = {
  recorded: [[TABLE], "0.4", /^Note: .* recorded --convert\n$/],
  traced: [[TABLE, trigger("")], undefined, /^Warning: .* traced --convert\n.* --mysql-timestamps utc\n$/],
  converted: [[TABLE], "0.5-local", /^Note: .* local time/],
  viewed: [
    [TABLE, 'CREATE VIEW "walraft mysql local timestamps" AS SELECT 1'],
    undefined,
    /^Note: .* local time/,
  ],
  pipes: [["CREATE TABLE t (a)"], "0.3", /^Note: .* pipes --convert\n$/],
  adopted: [[TABLE, trigger("")], "0.5", /^$/],
  newer: [[TABLE, trigger(" AND new.`at` IS NOT CURRENT_TIMESTAMP")], undefined, /^$/],
  unmarked: [["CREATE TABLE t (at TIMESTAMP)"], "0.4", /^$/],
  unknown: [[TABLE], undefined, /^Warning: .* walraft compat unknown --mysql-timestamps local\n$/],
};

Deno.test("a restore keeps the release that wrote TIMESTAMP values, or warns that it is unknown", async () => {
  const cluster = await NodeCluster.start(1);
  const { client } = new ClientCluster(cluster);
  for (const [name, [schema, recorded, printed]] of Object.entries(CASES)) {
    const context = { ...capturedContext(), client };
    await cluster.finish(client.createDatabase(name));
    await cluster.finish(client.database(name).batch(schema.map((sql) => ({ sql }))));
    await cluster.finish(
      restoreRelease(name, () => Promise.resolve(recorded && { release: recorded }), context),
    );
    match(context.output.err, printed, name);
  }
  const settings = await cluster.finish(client.compatibility());
  deepStrictEqual(Object.fromEntries(settings.map(({ database, release }) => [database, release])), {
    converted: "0.5-local",
    pipes: "0.3",
    recorded: "0.4",
    traced: "0.4",
    viewed: "0.5-local",
  });
  await cluster.close();
});

Deno.test("a backup records the release, and a restore does not undo a conversion", () =>
  ClientCluster.with(1, TABLE, async ({ cluster, client }) => {
    const context = { ...capturedContext(), client };
    const file = await Deno.makeTempFile();
    const cases = [
      [{ release: "0.3" }, "0.3"],
      [{ release: "0.5", mysqlDialect: "sqlite" }, "0.2"],
      [{ release: "0.5-local", mysqlDialect: null }, "0.5-local"],
    ] as const;
    try {
      for (const [settings, expected] of cases) {
        await storeSettings(cluster.node(1), "main", settings);
        await saveRelease("main", file, {}, context);
        strictEqual((await savedRelease(file))?.release, expected);
      }
      strictEqual(
        await Deno.readTextFile(`${file}.release`),
        '{"version":1,"release":"0.4","converted":true}\n',
      );
    } finally {
      for (const path of [file, `${file}.release`]) await Deno.remove(path);
    }
    const restores = [["0.4", "0.5-local"], [undefined, "0.5-local"], ["0.5", undefined]] as const;
    for (const [recorded, expected] of restores) {
      await restoreRelease("main", () => Promise.resolve(recorded && { release: recorded }), context);
      strictEqual((await client.compatibility())[0]?.release, expected);
    }
  }));

Deno.test("a backup fails if its release is temporarily unreadable", () =>
  ClientCluster.with(1, TABLE, async ({ client }) => {
    const error = new WalraftError({
      code: "no_leader",
      message: "none",
      retry: "safe",
      mayHaveCommitted: false,
    });
    client.cluster = () => Promise.reject(error);
    await rejects(
      saveRelease("main", "a.db", {}, { ...capturedContext(), client }),
      /Saved a.db, but .*none/,
    );
  }));

Deno.test("a backup of a converted database keeps || as concatenation", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ client }) => {
    const context = { ...capturedContext(), client };
    const directory = await Deno.makeTempDir();
    try {
      await client.setCompatibility("main", { mysqlSqlMode: `PIPES_AS_CONCAT,${DEFAULT_SQL_MODE}` });
      await client.setCompatibility("chosen", { mysqlSqlMode: "" });
      await saveRelease("main", `${directory}/a.db`, {}, context);
      for (const name of ["chosen", "copy"]) {
        await client.createDatabase(name);
        await restoreRelease(name, () => savedRelease(`${directory}/a.db`), context);
      }
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
    const [chosen, copy, main] = (await client.compatibility()).map(({ mysqlSqlMode }) => mysqlSqlMode);
    deepStrictEqual([chosen, copy], ["", main]);
  }));

Deno.test("the settings of a cluster from before 0.5 must be converted, even if they hold no release", () =>
  ClientCluster.with(1, TABLE, async ({ client }) => {
    const context = { ...capturedContext(), client };
    const [newId, oldId] = ["9c47ba4fc1a50005c18f6242a8843179", "9c47ba4fbd946ee3c18f6242a8843179"];
    const origins = [[newId, undefined], [oldId, "0.4"]];
    for (const [origin, expected] of origins) {
      await restoreClusterRelease(origin, context);
      strictEqual((await client.compatibility())[0]?.release, expected);
    }
  }));

Deno.test("version 1 of a backup's release file stays readable", async () => {
  const path = await Deno.makeTempFile({ suffix: ".release" });
  try {
    await Deno.writeTextFile(path, '{"version":1,"release":"0.4"}\n');
    deepStrictEqual(await savedRelease(path.replace(/\.release$/, "")), { release: "0.4", pipes: false });
  } finally {
    await Deno.remove(path);
  }
});
