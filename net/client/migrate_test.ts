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

Deno.test("a migration history that cannot be read does not count as empty", () =>
  ClientCluster.with(1, "CREATE TABLE applied_migration (a)", async ({ db }) => {
    await rejects(db.migrate([]), /no such column: number/);
  }));

Deno.test("ON inside a migration's transaction does not override the foreignKeys option", async () => {
  for (const foreignKeys of ["off", "unchecked"] as const) {
    await ClientCluster.with(1, "CREATE TABLE p (id INTEGER PRIMARY KEY)", async ({ db }) => {
      await db.execute("CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)");
      await db.batch(["INSERT INTO p VALUES (1)", "INSERT INTO c VALUES (1)"]);
      const script = "BEGIN; PRAGMA foreign_keys = ON; DELETE FROM p; INSERT INTO p VALUES (1); COMMIT";
      await db.migrate([script], { foreignKeys });
      equal((await db.query("SELECT * FROM c")).rows.length, 1);
    });
  }
});

Deno.test("a node's batch rejects savepoints with the code that the script runner expects", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    await rejects(db.batch(["SAVEPOINT s", "ROLLBACK TO s"]), { code: "statement_refused" });
  }));

Deno.test("a migration's long INSERT is split, and errors name the original statement", () =>
  ClientCluster.with(1, "CREATE TABLE t (a UNIQUE)", async ({ db }) => {
    const rows = Array.from({ length: 4_300 }, (_, n) => `('${String(n).padStart(1_000)}')`).join();
    const insert = (last: string) => `SELECT 1; /* seed */ INSERT INTO t VALUES ${rows}, (${last})`;
    await rejects(db.migrate([`${insert("1), (1")}; SELECT 2`]), { message: /statement 2 of 3.*UNIQUE/i });
    await rejects(db.migrate([insert("(SELECT 1)")]), {
      code: "bad_request",
      message: /statement 2 of 2.* longer than 4194304 bytes/i,
    });
    equal(await db.migrate([insert(`x'${"aF".repeat(600)}'`)]), 1);
    const found = await db.first("SELECT count(*) || ' ' || hex(substr(max(a), 600)) AS summary FROM t");
    equal(found?.summary, "4301 AF");
  }));
