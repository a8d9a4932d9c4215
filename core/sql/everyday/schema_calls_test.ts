import { deepStrictEqual, equal } from "node:assert/strict";
import { local, procedures } from "../../../net/client/procedures/mod.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";

Deno.test("a write warns if it stores a call in a default, trigger or view", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    const stored = {
      "CREATE TABLE a (id uuid(16) DEFAULT (lower(UUID /* v4 */ ( ))))": "A default in table a calls uuid()",
      'ALTER TABLE t ADD b DEFAULT ("uuid7"())': "A default in table t calls uuid7()",
      "-- note\ncreate view v as select at_time_zone(a, 'UTC') from t": "The view v calls at_time_zone()",
      "CREATE TRIGGER g AFTER DELETE ON t WHEN text_casefold(old.a) BEGIN SELECT 1; END":
        "The trigger g calls text_casefold()",
      "CREATE TABLE b (x AS (1), y DEFAULT (uuid()))": "A default in table b calls uuid()",
    };
    for (const [sql, start] of Object.entries(stored)) {
      const { warnings = [] } = await db.execute(sql);
      deepStrictEqual(warnings.map((warning) => warning.split(", and will fail")[0]), [start]);
    }
    const { warnings } = await db.batch([
      "CREATE TABLE uuid (id uuid(16) UNIQUE DEFAULT 'uuid()' REFERENCES uuid (id))",
      "CREATE TABLE copy AS SELECT uuid()",
      "INSERT INTO uuid (id) VALUES (uuid())",
      "CREATE TEMP VIEW own AS SELECT uuid()",
      "SELECT * FROM own",
      "CREATE TRIGGER h AFTER DELETE ON copy BEGIN INSERT INTO uuid (id) VALUES (1); END",
      "DROP VIEW v",
    ]);
    equal(warnings, undefined);
  }));

Deno.test("a migration or a transaction that stores a call prints one warning", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    using cleanup = new DisposableStack();
    cleanup.adopt(console.warn, (warn) => void (console.warn = warn));
    const printed: string[] = [];
    console.warn = (text) => printed.push(/The view (\w+) calls/.exec(text)?.[1] ?? text);
    const view = (name: string): string => `CREATE VIEW ${name} AS SELECT uuid()`;
    await db.migrate([
      view("batched"),
      `SAVEPOINT s; ${view("streamed")}; SAVEPOINT u; ROLLBACK TO u; RELEASE s`,
    ]);
    await db.transaction((tx) => tx.execute(view("interactive")));
    const own = cleanup.adopt(local(), (each) => each.close());
    await own.migrate([view("offline")]);
    const shop = procedures({ one: () => 1 }, { migrations: [view("deployed")] });
    await cleanup.adopt(local({ shop }), (each) => each.close()).query("SELECT 1");
    deepStrictEqual(printed, ["batched", "streamed", "interactive", "offline", "deployed"]);
  }));
