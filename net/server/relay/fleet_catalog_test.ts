import { deepStrictEqual, match, rejects } from "node:assert/strict";
import { inRange, type NameRange } from "../../../core/base/names/name_range.ts";
import { RelayFleet } from "../../../tests/support/relay_fleet.ts";
import { ADMIN } from "../../common/principal.ts";
import { listFleetNames } from "./fleet_catalog.ts";

const LIST = "SHOW DATABASES LIKE 'in%'";
const SCHEMATA = "SELECT SCHEMA_NAME FROM information_schema.SCHEMATA";
const TABLES = "SELECT TABLE_SCHEMA FROM information_schema.TABLES WHERE TABLE_NAME = 't'";

/** Each cluster has one database, such as `in_a`. */
async function start(): Promise<RelayFleet> {
  const fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  for (const name of "abc") await fixture.fleet.execute(name, `in_${name}`, "CREATE TABLE t (n)");
  return fixture;
}

Deno.test("a MySQL listing covers the fleet or fails, and a named schema needs only its owner", async () => {
  await using fixture = await start();
  const a = await fixture.mysql("a");
  const listings = [
    LIST,
    SCHEMATA,
    TABLES,
    `${TABLES} AND TABLE_SCHEMA LIKE 'in__'`,
    `${SCHEMATA} WHERE SCHEMA_NAME = 'in_a' OR SCHEMA_NAME > 'in_a'`,
    `${SCHEMATA} WHERE NOT SCHEMA_NAME = 'x'`,
    `${SCHEMATA} WHERE (1 AND SCHEMA_NAME = 'x') IS FALSE`,
    `${SCHEMATA} WHERE SCHEMA_NAME IN ('x', SCHEMA_NAME)`,
    `${TABLES} OR TABLE_SCHEMA = 'in_a'`,
    `${TABLES} AND (TABLE_SCHEMA = 'in_a' OR (TABLE_NAME = 't'))`,
    `${TABLES} AND TABLE_SCHEMA = 'in_a' UNION ${TABLES}`,
  ];
  for (const sql of listings) await a.expect(sql, "in_a|in_b|in_c", 0);
  fixture.cut("c");
  for (const sql of listings) await a.expect(sql, 1205);
  match(a.message, /Cannot list the databases of cluster c/);
  const named = [
    "SHOW DATABASES LIKE 'in\\_b'",
    "SHOW DATABASES WHERE `Database` = 'in_b'",
    `${SCHEMATA} s WHERE s.SCHEMA_NAME IN ('in_b', 'none', 'no name') ORDER BY 1`,
    `${TABLES} AND TABLE_SCHEMA = 'in_b'`,
    `${TABLES} AND TABLE_SCHEMA LIKE 'in_b'`,
    `${TABLES} AND TABLE_SCHEMA = COALESCE(NULL, DATABASE())`,
    `${TABLES} AND TABLE_SCHEMA = IFNULL('in_b', 'in_c')`,
    `${SCHEMATA} WHERE SCHEMA_NAME = IFNULL(NULL, DATABASE())`,
    `${TABLES} AND (ISNULL(DATABASE()) OR (TABLE_SCHEMA = DATABASE()))`,
    `${TABLES} AND (TABLE_SCHEMA = 'in_b' OR 'none' = TABLE_SCHEMA)`,
    `${TABLES} AND TABLE_SCHEMA = 'in_b' AND (TABLE_TYPE = 'VIEW' OR TABLE_NAME = 't')`,
    `${TABLES} AND TABLE_SCHEMA = 'in_b' ORDER BY TABLE_NAME = 't' OR TABLE_NAME = 'u'`,
  ];
  const inB = await fixture.mysql("a");
  await inB.run("USE in_b");
  for (const sql of named) await (sql.includes("DATABASE()") ? inB : a).expect(sql, "in_b", 0);
  await fixture.fleet.execute("b", "mysql", "CREATE TABLE own (n)");
  await a.expect("SHOW TABLES FROM mysql", "own");
  match(String(await a.query("SHOW CREATE DATABASE mysql")), /CREATE DATABASE `mysql`/);
  await a.run("SHOW CREATE DATABASE in_b", "SHOW TABLES FROM in_b", "SHOW VARIABLES");
  await a.expect(`${TABLES} AND TABLE_SCHEMA = 'in_c'`, 1152);
  await a.expect(`${SCHEMATA} WHERE SCHEMA_NAME = 'in_c'`, 1152);
  fixture.unreachable.clear();
  await fixture.fleet.finish(fixture.fleet.steps("c")("restoring", { isRestoring: true }));
  await a.expect(LIST, 1205);
});

const INDIRECT = [
  "LOWER(TABLE_SCHEMA) = 'in_a'",
  "UPPER(TABLES.TABLE_SCHEMA) = UPPER('in_a')",
  "LCASE(TABLE_SCHEMA) LIKE 'in_a'",
  "BINARY TABLE_SCHEMA = 'in_a'",
  "TABLE_SCHEMA COLLATE utf8_general_ci = 'in_a'",
  "CAST(TABLE_SCHEMA AS CHAR) = 'in_a'",
  "CAST(TABLE_SCHEMA AS BINARY) = 'in_a'",
  "TABLE_SCHEMA <=> 'in_a' AND (TABLE_TYPE = 'VIEW' OR TABLE_NAME = 't')",
  "(TABLE_SCHEMA, TABLE_NAME) = ('in_a', 't')",
  "(TABLE_NAME, TABLE_SCHEMA) IN (('u', 'none'), ('t', 'in_a'))",
  "CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) = 'in_a.t'",
].map((condition) => `${TABLES} AND ${condition}`);

Deno.test("a query that names its schema indirectly only warns about an unavailable cluster", async () => {
  await using fixture = await start();
  const a = await fixture.mysql("a");
  const queries = [
    ...INDIRECT,
    "SHOW DATABASES LIKE 'in_a'",
    `${SCHEMATA} WHERE LOWER(SCHEMA_NAME) = 'in_a'`,
  ];
  for (const sql of queries) await a.expect(sql, "in_a", 0);
  await fixture.fleet.execute("c", "in-a", "CREATE TABLE t (n)");
  await a.expect("SHOW DATABASES LIKE 'in_a'", "in-a|in_a", 0);

  fixture.cut("c");
  for (const sql of queries) await a.expect(sql, "in_a", 1);
  await a.expect("SHOW DATABASES LIKE 'in_b'", "in_b", 1);
  await a.expect(`${TABLES} AND LOWER(TABLE_SCHEMA) = 'in_b'`, "in_b", 1);
  for (
    const condition of [
      "LOWER(TABLE_SCHEMA) <> 'in_a'",
      "NOT LOWER(TABLE_SCHEMA) = 'in_a'",
      "LOWER(TABLE_SCHEMA) NOT LIKE 'in_a'",
      "UPPER(TABLE_SCHEMA) = 'IN_C'",
      "UPPER(TABLE_SCHEMA) IN ('IN_A', 'IN_C') OR TABLE_NAME = 't'",
      "(LOWER(TABLE_SCHEMA) = 'in_a' OR TABLE_SCHEMA LIKE 'in%')",
    ]
  ) {
    await a.expect(`${TABLES} AND ${condition}`, 1205);
  }
});

Deno.test("in a large fleet, a query that names its schema indirectly reads no other database", async () => {
  await using fixture = await start();
  const a = await fixture.mysql("a");
  const { clusters } = fixture.node("a").relay;
  const call = clusters.call.bind(clusters);
  // Cluster c lists many databases, but none of them can be read.
  const names = ["in_c", ...Array.from({ length: 200 }, (_, at) => `t${at}`)];
  clusters.call = (name, ...rest) =>
    name === "c" ? Promise.resolve({ names, moved: [], next: null } as never) : call(name, ...rest);
  fixture.cut("c");
  for (const sql of INDIRECT) await a.expect(sql, "in_a", 0);
  await fixture.fleet.execute("b", "IN-A", "CREATE TABLE t (n)");
  await a.expect(`${TABLES} AND LOWER(TABLE_SCHEMA) LIKE 'in_a'`, "IN-A|in_a", 0);
  await a.expect(`${TABLES} AND UPPER(TABLE_SCHEMA) = 'IN_B'`, "in_b", 0);
  await a.expect(`${SCHEMATA} WHERE SCHEMA_NAME LIKE 'in!_b' ESCAPE '!'`, "in_b", 0);
  const join = (
    on: string,
  ): string => `SELECT b.TABLE_SCHEMA FROM information_schema.TABLES a JOIN information_schema.TABLES b ${on}
      WHERE LOWER(a.TABLE_SCHEMA) = 'in_a'`;
  await a.expect(join("ON a.TABLE_NAME = b.TABLE_NAME AND a.TABLE_SCHEMA = b.TABLE_SCHEMA"), "in_a", 0);
  await a.expect(join("USING (TABLE_NAME, TABLE_SCHEMA)"), "in_a", 0);
  const listings = [
    TABLES,
    join("ON a.TABLE_NAME = b.TABLE_NAME"),
    "SELECT LOWER(TABLE_SCHEMA) = 'in_a' FROM information_schema.TABLES WHERE TABLE_NAME = 't'",
    `${TABLES} AND NOT (TABLE_NAME = 't' AND LOWER(TABLE_SCHEMA) = 'in_a')`,
    `${TABLES} AND LOWER(TABLE_SCHEMA) IN ('in_a', TABLE_NAME)`,
    `${TABLES} AND LOWER(TABLE_SCHEMA) LIKE 'in!_c' ESCAPE '!'`,
  ];
  for (const sql of listings) await a.expect(sql, 1152);
});

Deno.test("a MySQL listing fails if an owner hides a database that the client's cluster grants", async () => {
  await using fixture = await start();
  const { fleet } = fixture;
  await (await fixture.mysql("a")).run(
    "GRANT SELECT ON `in%`.* TO wide IDENTIFIED BY 'pw'",
    "GRANT SELECT ON `%a`.* TO near IDENTIFIED BY 'pw'",
    "GRANT SELECT ON in_b.* TO exact IDENTIFIED BY 'pw'",
  );
  await fleet.execute("b", "_walraft", "UPDATE tokens SET grants = '[]' WHERE id = 'wide@%'");
  await fleet.execute("b", "_walraft", "UPDATE tokens SET role = 'admin' WHERE id = 'near@%'");
  const expect = async (user: string, outcome: string | number): Promise<void> => {
    const session = await fixture.mysql("a", `${user}@%`, "pw");
    await session.expect(`USE ${user === "exact" ? "in_b" : "in_a"}; SHOW DATABASES`, outcome);
  };
  await (await fixture.mysql("a")).expect("SHOW DATABASES", "_walraft|in_a|in_b|in_c");
  await expect("wide", 1205);
  const onlyB = JSON.stringify([{ database: "in_b", right: "read" }]);
  await fleet.execute("b", "_walraft", `UPDATE tokens SET grants = '${onlyB}' WHERE id = 'wide@%'`);
  await expect("wide", "in_a|in_b|in_c");
  await (await fixture.mysql("a")).run(
    "GRANT SELECT ON in_a.* TO two IDENTIFIED BY 'pw'",
    "GRANT SELECT ON in_b.* TO two",
  );
  await fleet.execute("b", "_walraft", "UPDATE tokens SET grants = '[]' WHERE id = 'two@%'");
  await expect("two", 1205);
  const connected = await fixture.mysql("a", "two@%", "pw");
  await (await fixture.mysql("a")).run("REVOKE SELECT ON in_b.* FROM two");
  await connected.expect("USE in_a; SHOW DATABASES", "in_a");
  await fleet.execute("c", "_walraft", "UPDATE tokens SET digest = hex(randomblob(32))");
  await expect("wide", 1205);
  await (await fixture.mysql("a", "wide@%", "pw")).expect("USE in_a; SHOW DATABASES LIKE 'in\\_c'", 1152);
  await expect("near", "in_a");
  fixture.cut("c");
  await expect("exact", "in_b");
});

Deno.test("a user that a cluster lacks gets its databases' names, but never an empty list of their tables", async () => {
  await using fixture = await start();
  const { fleet } = fixture;
  const admin = await fixture.mysql("a");
  await admin.run("GRANT SELECT ON *.* TO wide IDENTIFIED BY 'pw'", "CREATE USER exact IDENTIFIED BY 'pw'");
  for (const name of "abc") await admin.run(`GRANT SELECT ON in_${name}.* TO exact`);
  await fleet.execute("b", "hidden", "CREATE TABLE other (n)");
  // Release 0.8 created a user only in the client's cluster.
  await fleet.execute("b", "_walraft", "DELETE FROM tokens");
  for (const user of ["wide@%", "exact@%"]) {
    const a = await fixture.mysql("a", user, "pw");
    await a.run("USE in_a");
    await a.expect("SHOW DATABASES", `${user === "wide@%" ? "hidden|" : ""}in_a|in_b|in_c`, 0);
    for (
      const sql of [
        "SHOW DATABASES LIKE 'in\\_b'",
        "SHOW DATABASES LIKE 'in_b'",
        `${SCHEMATA} WHERE SCHEMA_NAME = 'in_b'`,
      ]
    ) {
      await a.expect(sql, "in_b", 0);
    }
    for (
      const condition of [
        "1",
        "TABLE_SCHEMA LIKE 'in%'",
        "TABLE_SCHEMA NOT IN ('in_b')",
        "TABLE_SCHEMA <> 'in_b'",
      ]
    ) {
      await a.expect(`${TABLES} AND ${condition}`, "in_a|in_c", 1);
    }
    match(String(await a.query("SHOW WARNINGS")), /omits the tables in cluster b, which lacks your user/);
    await a.expect(`${TABLES} AND TABLE_SCHEMA = 'in_c'`, "in_c", 0);
    await a.expect(INDIRECT[0]!, "in_a", 0);
    const many = Array.from({ length: 17 }, (_, at) => `'none${at}'`);
    const naming = [
      "SHOW TABLES FROM in_b",
      "SHOW TABLE STATUS FROM in_b",
      "SHOW TRIGGERS FROM in_b",
      `${TABLES} AND TABLE_SCHEMA IN ('in_a', 'in_b')`,
      `${TABLES} AND TABLE_SCHEMA IN (${many}, 'in_b')`,
      `${TABLES} OR LOWER(TABLE_SCHEMA) = 'in_b'`,
      ...INDIRECT.map((sql) => sql.replaceAll("in_a", "in_b")),
    ];
    for (const sql of naming) await a.expect(sql, 1152);
  }
  const a = await fixture.mysql("a", "wide@%", "pw");
  await a.run("USE in_a");

  // Cluster c responds after its database has moved to b, so no list has that name.
  const { clusters } = fixture.node("a").relay;
  const call = clusters.call.bind(clusters);
  const moved = Promise.withResolvers<void>();
  clusters.call = (name, ...rest) =>
    name === "c" ? moved.promise.then(() => call(name, ...rest)) : call(name, ...rest);
  const listing = a.send(`${SCHEMATA} WHERE SCHEMA_NAME NOT IN (${TABLES}) AND SCHEMA_NAME LIKE 'in%'`);
  await fleet.advance(100);
  await fleet.move("in_c", "c", "b");
  moved.resolve();
  deepStrictEqual(await fleet.finish(listing), "in_b|in_c");

  await admin.run("GRANT SELECT ON *.* TO wide");
  await a.expect(TABLES, "in_a|in_b|in_c", 0);
  fixture.cut("c");
  await a.expect(LIST, 1205);
});

Deno.test("a user can log in without a database, although the first one moved to a cluster that lacks it", async () => {
  await using fixture = await start();
  const { fleet } = fixture;
  await fleet.execute("a", "first", "CREATE TABLE t (n)");
  await fleet.move("first", "a", "b");
  const grants = ["*.* TO wide", "first.* TO exact", "in_a.* TO exact"];
  await (await fixture.mysql("a")).run(...grants.map((grant) => `GRANT ALL ON ${grant} IDENTIFIED BY 'pw'`));
  await fleet.execute("b", "_walraft", "DELETE FROM tokens");
  for (const user of ["wide@%", "exact@%"]) {
    const a = await fixture.mysql("a", user, "pw");
    await fleet.finish(a.commands.begin());
    await a.expect("CREATE TABLE u (n INT)", 1044);
    if (user === "exact@%") await a.run("USE in_a");
    await a.expect("SHOW DATABASES LIKE 'f%'", "first");
    await a.expect(`${TABLES} AND TABLE_SCHEMA <> 'in_c'`, "in_a", 1);
  }
  fixture.cut("b");
  await rejects(fleet.finish((await fixture.mysql("a", "wide@%", "pw")).commands.begin()), {
    code: "database_moved",
  });
});

Deno.test("a MySQL listing finds a database that moves meanwhile, and fails on a name with two owners", async () => {
  await using fixture = await start();
  const { fleet } = fixture;
  const a = await fixture.mysql("a");
  const { clusters } = fixture.node("a").relay;
  const call = clusters.call.bind(clusters);
  // Cluster b responds after the move, so the database is first in no list, and then in two.
  for (const [from, to] of ["bc", "cb"]) {
    const moved = Promise.withResolvers<void>();
    clusters.call = (name, ...rest) =>
      name === "b" ? moved.promise.then(() => call(name, ...rest)) : call(name, ...rest);
    const listing = a.send(LIST);
    await fleet.advance(100);
    await fleet.move("in_b", from!, to!);
    moved.resolve();
    deepStrictEqual(await fleet.finish(listing), "in_a|in_b|in_c");
  }
  await fleet.finish(fleet.service("b").dropDatabase("in_b", 1_000));
  await a.expect(LIST, "in_a|in_c");
  fleet.store.objects.delete("claims/in_a");
  await fleet.execute("c", "in_a", "CREATE TABLE t (n)");
  await a.expect(LIST, 1105);
  match(a.message, /Clusters a and c each have their own database in_a/);
});

Deno.test("a listing reads several pages, and looks up no dropped database", async () => {
  const all = Array.from(
    { length: 36_000 },
    (_, at) => ({ name: `t${100_000 + at}`, epoch: 1, vacant: at % 3 > 0 }),
  );
  const databases = all.filter(({ vacant }) => !vacant);
  const node = {
    fleetView: () => ({ cluster: "a", clusters: [{ name: "a" }] }),
    listDatabases: (_: string, range: NameRange) => inRange(databases, range),
    describeMoved: (range: NameRange) => inRange(all, range),
  };
  const listed = await listFleetNames({ node, client: ADMIN } as never);
  deepStrictEqual(listed?.names, databases.map(({ name }) => name));
});

Deno.test("MySQL's catalog needs no store, even for a name that does not exist", async () => {
  await using fixture = await start();
  const a = await fixture.mysql("a");
  await a.run("USE in_a");
  fixture.fleet.store.isDown = true;
  await a.expect(LIST, "in_a|in_b|in_c", 0);
  await a.expect(`${SCHEMATA} WHERE SCHEMA_NAME IN ('in_b', 'none')`, "in_b", 0);
  await a.run("SHOW TABLES FROM mysql");
});
