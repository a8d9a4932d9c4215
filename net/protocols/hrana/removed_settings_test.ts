import { deepStrictEqual } from "node:assert/strict";
import { SettingsNode } from "../../../tests/support/settings_node.ts";
import { reportRemovedSettings } from "./removed_settings.ts";

async function reports(...statements: string[]): Promise<unknown[]> {
  const node = new SettingsNode();
  node.apply(statements.map((sql) => ({ sql, parameters: [] })));
  const reported: unknown[] = [];
  await reportRemovedSettings(node, {
    event: (_, facts) => void reported.push([facts?.setting, facts?.databases]),
  });
  node.close();
  return reported;
}

Deno.test("reportRemovedSettings() reports only the stored values whose errors have changed", async () => {
  deepStrictEqual(await reports(), []);
  deepStrictEqual(
    await reports(
      "CREATE TABLE compatibility (database, libsql_unique_code)",
      "INSERT INTO compatibility VALUES ('a', 'SQLITE_CONSTRAINT'), ('b', 'SQLITE_CONSTRAINT_UNIQUE')",
      "CREATE TABLE compatibility_3 (database, libsql_errors)",
      "INSERT INTO compatibility_3 VALUES ('*', 'walraft'), ('a', 'libsql'), ('c', 'walraft')",
    ),
    [["--libsql-unique-code SQLITE_CONSTRAINT_UNIQUE", "b"], ["--libsql-errors walraft", "*, c"]],
  );
});
