import { match } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import type { FleetView } from "../../../../core/service/fleet.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

const TABLES = "SELECT TABLE_SCHEMA FROM information_schema.TABLES";

Deno.test("a listing skips a dropped database, but fails rather than omit an unavailable one", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await sessions.createDatabase("shop");
  await a.expect(TABLES, "main|shop");
  await a.expect(`${TABLES}, t WHERE TABLE_SCHEMA = 'shop'`, 1235);
  for (
    const [code, tables, processes] of [
      ["database_not_found", "main", "1"],
      ["no_leader", 1290, 1290],
    ] as const
  ) {
    const fail = (): Promise<never> => Promise.reject(new NodeError(code, "Failed"));
    sessions.faults.query = (request) =>
      request.database === "shop" ? fail() : sessions.cluster.node(1).query(request);
    sessions.faults.activity = fail;
    await a.expect(TABLES, tables);
    await a.expect("SELECT COUNT(*) FROM information_schema.PROCESSLIST", processes);
  }
});

Deno.test("if a fleet cannot be listed, a listing warns, and fails if a named database cannot be located", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.expect("SHOW DATABASES", "main", 0);
  const fleet = { cluster: "west", clusters: [{ name: "west" }, { name: "east" }] } as unknown as FleetView;
  sessions.faults.fleetView = () => Promise.resolve(fleet);
  sessions.faults.hasFleetStore = () => true;
  await a.expect("SHOW DATABASES", "main", 1);
  for (
    const sql of [
      TABLES,
      `${TABLES} WHERE TABLE_SCHEMA = 'main' OR TABLE_NAME = 't'`,
      `${TABLES} LEFT JOIN t ON 0`,
      "SELECT SCHEMA_NAME FROM information_schema.SCHEMATA",
    ]
  ) await a.expect(sql, "main", 1);
  await a.expect(`${TABLES} WHERE TABLE_SCHEMA = 'main'`, "main", 0);
  sessions.faults.describeDatabase = () => Promise.reject(new NodeError("fleet_unavailable", "No response"));
  await a.expect("SHOW TABLES FROM away", 1205);
});

Deno.test("SHOW describes the server and its system schemas", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.expect("SHOW VARIABLES LIKE 'autocommit'", "autocommit,1");
  match(String(await a.query("SHOW STATUS")), /Uptime/);
  match(String(await a.query("SHOW TABLES FROM mysql")), /user/);
  await a.run("SELECT * FROM mysql.user");
});

Deno.test("DATA_FREE and OPTIMIZE TABLE report the space that VACUUM returns", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const query = "SELECT DATA_FREE FROM information_schema.TABLES";
  await a.run("CREATE TABLE large SELECT REPEAT('x', 100000) AS v", "DROP TABLE large");
  const bytes = Number(await a.query("PRAGMA freelist_count")) * 4_096;
  await a.expect(query, String(bytes));
  match(
    String(await a.query("OPTIMIZE TABLE t")),
    new RegExp(`note,.* ${bytes} free bytes.*VACUUM.*status,OK$`),
  );
  await a.expect(`VACUUM; ${query}`, "0");
  match(String(await a.query("OPTIMIZE TABLE t")), /Not needed/);
});

Deno.test("a listing reads every database that it can match, and never hides a failed read", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await sessions.createDatabase("shop");
  const node = sessions.cluster.node(1);
  const columns = "SELECT DISTINCT TABLE_SCHEMA FROM information_schema.COLUMNS";
  sessions.faults.query = (request) =>
    request.database === "shop" ? Promise.reject(new NodeError("no_leader", "Failed")) : node.query(request);
  await a.expect(columns, 1290);
  const names = ["main", ...Array.from({ length: 300 }, (_, at) => `n${at}`), "shop"];
  sessions.faults.listDatabases = () => Promise.resolve(names.map((name) => ({ name }) as never));
  await a.expect(columns, 1290);
  await a.expect(`${columns} WHERE LOWER(TABLE_SCHEMA) = 'main'`, "main");
  sessions.faults.query = (request) => node.query(request);
  await a.expect(columns, "main|shop");
  await a.expect(`${TABLES} WHERE TABLE_SCHEMA = 'main' OR TABLE_NAME = 't'`, "main|shop");
});

Deno.test("a join with the client's tables includes the schemas of other databases", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await sessions.createDatabase("shop");
  await a.expect(`${TABLES} LEFT JOIN t ON 0`, "main|shop", 0);
  await a.expect(`${TABLES} LEFT JOIN t ON 0 WHERE TABLE_SCHEMA IN ('main', 'shop')`, "main|shop", 0);
  await a.expect(`${TABLES} LEFT JOIN t ON 0 WHERE TABLE_SCHEMA = DATABASE()`, "main", 0);
});

Deno.test("a query reads all of a large fleet's schemas", async () => {
  await using sessions = await MysqlSessions.start();
  await sessions.createDatabase("shop");
  const view = { cluster: "west", clusters: [{ name: "west" }, { name: "east" }] } as unknown as FleetView;
  sessions.faults.fleetView = () => Promise.resolve(view);
  sessions.faults.hasFleetStore = () => true;
  const names = [
    "main",
    ...Array.from({ length: 400 }, (_, at) => `n${at}`),
    "shop",
  ];
  const a = sessions.connect(1, {
    fleet: { listDatabases: () => Promise.resolve({ names, unreadable: new Map() }) } as never,
  });
  await a.expect(TABLES, "main|shop", 0);
  await a.expect("SELECT COUNT(*) FROM information_schema.SCHEMATA", String(names.length));
  sessions.faults.listDatabases = () => Promise.resolve(names.map((name) => ({ name }) as never));
  await a.expect(TABLES, "main|shop", 0);
  await a.expect(`${TABLES} WHERE TABLE_SCHEMA IN ('${names.join("', '")}')`, "main|shop", 0);
  await a.expect(`${TABLES} WHERE TABLE_SCHEMA IN ('main', 'shop')`, "main|shop", 0);
});
