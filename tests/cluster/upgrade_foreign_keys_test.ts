/** Tests that no referring row is lost while the leader and a follower run different releases. Remove after 0.14. */
import { doesNotMatch, equal, match } from "node:assert/strict";
import { LAST_RELEASE } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM } from "./process_cluster.ts";
import { lead, startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

const OFF = "PRAGMA foreign_keys = OFF";
const DROP = "DROP TABLE parent";
const REBUILD = [
  "CREATE TABLE next (id INTEGER PRIMARY KEY)",
  "INSERT INTO next SELECT * FROM parent",
  DROP,
  "ALTER TABLE next RENAME TO parent",
];
const ERROR = /"error"/;

async function post(node: NodeProcess, path: string, body: object): Promise<string> {
  const response = await fetch(`${node.url}/v1/databases/main/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  return await response.text();
}

function batch(node: NodeProcess, ...texts: string[]): Promise<string> {
  return post(node, "batch", { statements: texts.map((sql) => ({ sql })) });
}

function stream(node: NodeProcess, ...texts: string[]): Promise<string> {
  const requests = texts.map((sql) => ({ type: "execute", stmt: { sql } }));
  return post(node, "v2/pipeline", { requests: [...requests, { type: "close" }] });
}

testUpgrades(
  "DROP TABLE loses no row in a mixed cluster",
  [LAST_RELEASE],
  UPGRADE_FLAGS,
  async (cluster, release) => {
    const [older, newer] = cluster.nodes as [NodeProcess, NodeProcess];
    await startAll(cluster, release.program);
    await older.execute("CREATE TABLE parent (id INTEGER PRIMARY KEY)");
    await batch(
      older,
      "CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE)",
      "INSERT INTO parent VALUES (1)",
      "INSERT INTO child VALUES (1)",
    );
    await newer.stop();
    newer.program = PRESENT_PROGRAM;
    newer.start();
    await cluster.ready();
    for (const [leader, follower] of [[older, newer], [newer, older]] as const) {
      await lead(leader);
      const rejected = leader === older ? /leader runs an older version/ : /rows of child refer to it/;
      match(await post(follower, "execute", { sql: DROP }), rejected);
      match(await batch(follower, "ALTER TABLE parent RENAME TO old", "DROP TABLE old"), rejected);
      match(await stream(follower, DROP), rejected);
      match(await stream(follower, "BEGIN", DROP, "COMMIT"), rejected);
      match(await stream(follower, OFF), /Cannot turn foreign keys off/);
      doesNotMatch(await batch(follower, OFF, ...REBUILD), ERROR);
      doesNotMatch(await stream(follower, "BEGIN", OFF, ...REBUILD, "COMMIT"), ERROR);
      doesNotMatch(
        await stream(follower, "BEGIN", "PRAGMA walraft_foreign_keys = guarded", ...REBUILD, "COMMIT"),
        ERROR,
      );
      doesNotMatch(await batch(follower, "CREATE TABLE other (id)", "DROP TABLE other"), ERROR);
      equal(
        JSON.parse(await post(follower, "query", { sql: "SELECT * FROM child JOIN parent USING (id)" })).rows
          .length,
        1,
      );
    }
  },
);
