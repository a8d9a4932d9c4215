import { rejects } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { NodeError } from "../../../core/base/errors.ts";
import { ForeignKeySetting } from "./foreign_key_setting.ts";

Deno.test("with an older leader, a change inside a transaction fails only if the schema depends on it", async () => {
  using sqlite = new DatabaseSync(":memory:");
  const change = (from: "on" | "off", to: "on" | "off"): Promise<void> => {
    const setting = new ForeignKeySetting(from);
    setting.beginTransaction();
    setting.set(to);
    return setting.apply((sql) => {
      if (sql.startsWith("PRAGMA")) throw new NodeError("statement_refused", "Unknown PRAGMA");
      const bytes = new TextEncoder().encode(`"rows":${JSON.stringify(sqlite.prepare(sql).all())}`);
      return Promise.resolve({ format: "json", count: 1, bytes });
    });
  };
  sqlite.exec("CREATE TABLE a (id INTEGER PRIMARY KEY)");
  await change("off", "on");
  sqlite.exec("CREATE TABLE b (a REFERENCES a)");
  await change("on", "off");
  await rejects(change("off", "on"), /older version/);
  sqlite.exec("CREATE TABLE c (a REFERENCES a ON DELETE SET NULL)");
  await rejects(change("on", "off"), /older version/);
});
