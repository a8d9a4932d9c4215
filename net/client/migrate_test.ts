import { equal, rejects } from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";

Deno.test("an applied migration may change only in its whitespace", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    const sql = `-- ${"long ".repeat(40)}\n/* a\nb */ INSERT INTO t\nVALUES ('a b');`;
    const bound = (value: string) => ({ sql: "INSERT INTO t VALUES (?)", params: [value] });
    await db.migrate([sql, bound("a b")]);
    for (const same of [`${sql}\n`, `\n ${sql}`, sql.replaceAll("\n", " \r\n\t"), sql.replace(" (", "(")]) {
      equal(await db.migrate([same]), 0);
    }
    await rejects(db.migrate([sql.replace("a b", "a  b")]), /\('a b'\);", which is now .*\('a {2}b'\);"/);
    for (const changed of [sql.replace("\n", " "), `-- Down\n${sql}`, `${sql} SELECT 1`, ""]) {
      await rejects(db.migrate([changed]), /different SQL/);
    }
    await rejects(db.migrate([sql, bound("a  b")]), /different SQL/);
  }));
