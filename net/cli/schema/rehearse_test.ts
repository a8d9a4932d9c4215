import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { LIMITS } from "../../../core/base/limits.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { migrationScene, withMigrations } from "../../../tests/support/migration_scene.ts";
import { openAccess } from "../../../tests/support/open_access.ts";

Deno.test("migrate --status and --dry-run report each database, and write nothing", () =>
  withMigrations(async ({ client, write, run, runUnchanged }) => {
    write({ "1.sql": "CREATE TABLE t (a)" });
    await run({ databases: ["org-a", "org-b", "org-c"] });
    await client.database("org-b").execute("INSERT INTO t VALUES (-1)");
    write({
      "2.sql": "CREATE TABLE u (a CHECK (a > 0))",
      "3.sql": "SELECT 1; INSERT INTO u SELECT a FROM t",
    });
    write({ "R__view.sql": "DROP VIEW IF EXISTS v; CREATE VIEW v AS SELECT * FROM u" });
    await run({ databases: ["org-c"] });
    deepEqual(await runUnchanged({ status: true }), {
      code: 3,
      out: "org-a: 3 pending: 2.sql, 3.sql, R__view.sql\norg-b: 3 pending: 2.sql, 3.sql, R__view.sql\n" +
        "org-c: current\ndatabases: 1 current, 2 pending or edited, 0 failed\n",
      err: "",
    });
    const { code, out, err } = await runUnchanged({ dryRun: true, databases: ["org-*", "new"] });
    equal(code, 1);
    equal(
      out,
      "new: not rehearsed: the database does not exist yet\norg-a: would apply 3 migrations\n" +
        "databases: 1 would change, 1 unchanged, 1 not rehearsed, 1 failed (org-b)\n",
    );
    match(err, /^org-b: 3\.sql: Statement 2 of 2: .*CHECK constraint failed/);
    equal((await runUnchanged({ status: true, databases: ["org-c"] })).code, 0);
    equal((await runUnchanged({ status: true, databases: ["typo-*"] })).code, 1);
    const mistyped = await runUnchanged({ status: true, databases: ["org-c", "typo-*"] });
    deepEqual([mistyped.code, mistyped.out.split("; ")[1]], [0, "none matches typo-*\n"]);
    write({ "1.sql": "CREATE TABLE t (b)" });
    match((await runUnchanged({ status: true })).out, /org-c: 1 edited: 1\.sql\n/);
    match((await runUnchanged({ dryRun: true })).err, /org-c: 1\.sql: .*different SQL/);
    await rejects(client.database("org-a").migrate([], { dryRun: true } as never), {
      code: "invalid_argument",
    });
  }));

Deno.test("migrate prints the databases in order, although a later one finishes first", () =>
  withMigrations(async ({ client, write, run }) => {
    write({ "1.sql": "CREATE TABLE t (a)" });
    await run({ databases: ["org-a", "org-b"] });
    write({ "2.sql": "CREATE TABLE u (a)" });
    const blocker = await client.database("org-a").begin();
    await blocker.execute("INSERT INTO t VALUES (1)");
    const migrating = run({ concurrency: 2 });
    while (!await client.database("org-b").first("SELECT 1 FROM sqlite_schema WHERE name = 'u'")) {
      await setImmediate();
    }
    await blocker.commit();
    match((await migrating).out, /^org-a: applied 1 migration\norg-b: applied 1 migration\n/);
  }));

const SCHEMA = [
  "CREATE TABLE p (id INTEGER PRIMARY KEY)",
  "CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
  "CREATE TABLE d (p REFERENCES p)",
  "CREATE TABLE watched (a)",
  "CREATE TRIGGER watch AFTER INSERT ON watched BEGIN SELECT 1; END",
  "INSERT INTO p VALUES (1)",
  "INSERT INTO c VALUES (1)",
];
const COPY = "CREATE TABLE q (id INTEGER PRIMARY KEY); INSERT INTO q SELECT * FROM p;";
const REPLACE = "DROP TABLE p; ALTER TABLE q RENAME TO p;";
const LOSE = "CREATE TABLE w (a); DROP TABLE watched; ALTER TABLE w RENAME TO watched";
const OFF = "PRAGMA foreign_keys = OFF;";
const FAMILY = "CREATE TABLE m (id INTEGER PRIMARY KEY); CREATE TABLE n (m REFERENCES m); " +
  "INSERT INTO m VALUES (1); INSERT INTO n VALUES (1);";
const CHILD_FIRST = "INSERT INTO d VALUES (2); INSERT INTO p VALUES (2)";

/** Each case has two files, and the number of the one that fails. */
const CASES: readonly (readonly [string, string, 1 | 2 | undefined])[] = [
  ["INSERT INTO c VALUES (2)", "INSERT INTO p VALUES (2)", 1],
  [`${COPY} DROP TABLE p`, "ALTER TABLE q RENAME TO p", 1],
  [COPY, REPLACE, 2],
  [COPY + REPLACE, COPY + REPLACE, undefined],
  ["PRAGMA defer_foreign_keys = ON; INSERT INTO p VALUES (3)", CHILD_FIRST, 2],
  ["PRAGMA foreign_keys = OFF; INSERT INTO p VALUES (3)", CHILD_FIRST, 2],
  ["PRAGMA foreign_keys = OFF; DELETE FROM p", "INSERT INTO p VALUES (1)", 1],
  [`${OFF} ${FAMILY}`, `${OFF} DELETE FROM m`, 2],
  [`${OFF} ${FAMILY} DELETE FROM m`, `${OFF} INSERT INTO m VALUES (2)`, undefined],
  [`${OFF} INSERT INTO p VALUES (3)`, `${FAMILY} ${OFF} DELETE FROM m`, 2],
  ["CREATE TEMP TABLE s (a)", "CREATE TEMP TABLE s (b); INSERT INTO s (b) VALUES (1)", undefined],
  ["CREATE TEMP TABLE s (a)", "INSERT INTO s VALUES (1)", 2],
  ["BEGIN; INSERT INTO p VALUES (2); COMMIT", "BEGIN; INSERT INTO d VALUES (2); COMMIT", undefined],
  [LOSE, "SELECT 1", 1],
  [LOSE, "DROP TRIGGER IF EXISTS watch", undefined],
];

Deno.test("migrate --dry-run fails in the same file as a real run", () =>
  withMigrations(async ({ client, write, run, runUnchanged }) => {
    for (const [at, [first, second, failing]] of CASES.entries()) {
      const databases = [`case-${at}`];
      await client.database(databases[0]!).batch(SCHEMA);
      write({ "1.sql": first, "2.sql": second });
      for (const { err } of [await runUnchanged({ databases, dryRun: true }), await run({ databases })]) {
        equal(err.split(": ")[1], failing && `${failing}.sql`, `${first} | ${second}: ${err}`);
      }
    }
  }));

Deno.test("migrate --dry-run does not pass what it cannot rehearse", () =>
  withMigrations(async ({ write, runUnchanged }) => {
    const scripts = {
      "savepoint": "SAVEPOINT a; ROLLBACK TO a; RELEASE a",
      "too large": "SELECT 1;".repeat(LIMITS.statementsPerBatchMax),
    };
    for (const [reason, sql] of Object.entries(scripts)) {
      write({ "1.sql": "DROP TABLE t", "2.sql": sql });
      const { code, out } = await runUnchanged({ databases: ["main"], dryRun: true });
      equal(code, 3);
      match(out, new RegExp(`^main: not rehearsed: 2\\.sql .*${reason}`));
    }
  }));

Deno.test("migrate --status and --dry-run cover a fleet, and --status needs only read permission", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  fixture.accessOf = (node) => openAccess(node, fleet.clock, "admin");
  for (const cluster of ["a", "b"]) {
    await fleet.execute(cluster, `org-${cluster}`, `CREATE TABLE ${cluster} (x)`);
  }
  using admin = migrationScene(fixture.client("a", { token: "admin" }));
  admin.write({ "1.sql": "CREATE TABLE b (x)" });
  const { out, err } = await fleet.finish(admin.run({ dryRun: true }));
  match(out + err, /^org-a: would apply 1 migration\n.*\norg-b: 1\.sql: .*already exists/);
  const { token } = await fleet.finish(
    admin.client.createToken({ grants: [{ database: "org-*", right: "read" }] }),
  );
  using reader = migrationScene(fixture.client("a", { token }));
  const status = await fleet.finish(reader.run({ directory: admin.path, status: true }));
  match(status.out, /0 current, 2 pending or edited, 0 failed/);
});
