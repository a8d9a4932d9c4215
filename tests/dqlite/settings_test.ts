/** Tests the SQL and the PRAGMAs that only the dqlite port accepts, and that they never affect another client. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { AS_ROWS, toRows } from "../../core/base/settings.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { ENGINE_NAMES } from "../../core/sql/engine.ts";
import type { Sql } from "../../core/service/sql.ts";
import { tupleOf } from "./client_codec.ts";
import type { Principal } from "../../net/common/principal.ts";
import { openAccess } from "../support/open_access.ts";
import type { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";

const REQUEST = { ...AS_ROWS, database: "test.db", timeoutMs: 30_000 } as const;
/** Enough runs for a statement to be cached, and then to run on the main thread. */
const RUNS = 6;

/** Runs a write as the other ports do. */
async function write(node: Sql, sql: string): Promise<unknown[][]> {
  const { fields } = await node.write({ ...REQUEST, kind: "execute", statements: [{ sql, parameters: [] }] });
  return toRows(fields.bytes);
}

async function query(node: Sql, sql: string): Promise<unknown[][]> {
  return toRows((await node.query({ ...REQUEST, sql, parameters: [], level: "linearizable" })).fields.bytes);
}

/** Returns a function that runs the prepared statement, and returns its failure code or 0. */
async function prepare(client: WireClient, sql: string): Promise<() => Promise<number>> {
  const place = { schema: 0, databaseId: 0 } as const;
  const { statementId } = await client.expect("statement", { kind: "prepare", ...place, sql });
  return async () => {
    const response = await client.ask({ kind: "exec", ...place, statementId, parameters: tupleOf([]) });
    return response.kind === "failure" ? response.code : 0;
  };
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`the dqlite port's settings never reach another client: ${engine}`, async (test) => {
    await using wire = await WireNode.start({}, engine, { isEager: true });
    const { node } = wire;
    const [client, other] = [await wire.open(), await wire.open()];

    await test.step("double-quoted strings", async () => {
      await client.run(`CREATE TABLE step (name); BEGIN; INSERT INTO step VALUES (lower("A")); COMMIT`);
      const [insert, select] = [
        `INSERT INTO step VALUES ("b")`,
        `SELECT "name", "c" FROM step WHERE rowid = 1`,
      ];
      const prepared = await prepare(client, insert);
      for (let run = 0; run < RUNS; run++) {
        strictEqual(await prepared(), 0);
        deepStrictEqual(await client.values(select), [["a", "c"]]);
        await rejects(write(node, insert), /no such column: "b"/);
        await rejects(async () => await query(node, select), /no such column: "c"/);
      }
      deepStrictEqual(await client.failure(`DELETE FROM step WHERE "a" = b`), [1, "no such column: b"]);
    });

    await test.step("a rebuild is still recognized if it has double quotes", async () => {
      await client.run(`CREATE TABLE up (id INTEGER PRIMARY KEY); INSERT INTO up VALUES (1);
        CREATE TABLE down (id REFERENCES up ON DELETE CASCADE); INSERT INTO down VALUES (1)`);
      await client.failure(`CREATE TABLE "new" (id INTEGER PRIMARY KEY); INSERT INTO "new" SELECT * FROM "up";
        DROP TABLE "up"; ALTER TABLE "new" RENAME TO "up"`);
      deepStrictEqual(await client.values("SELECT id FROM down"), [[1]]);
    });

    await test.step("ignore_check_constraints", async () => {
      await client.run("CREATE TABLE shelf (id CHECK (id > 0)); INSERT INTO shelf VALUES (1)");
      const insert = "INSERT INTO shelf (id) VALUES (0)";
      const [prepared, turnOn] = [
        await prepare(client, insert),
        await prepare(client, "PRAGMA ignore_check_constraints = 1"),
      ];
      for (let run = 0; run < RUNS; run++) {
        strictEqual(await turnOn(), 0);
        strictEqual(await prepared(), 0);
        await client.failure("INSERT INTO missing VALUES (1)");
        strictEqual((await other.failure(insert))[0], 275);
        await rejects(write(node, insert), /CHECK constraint failed/);
        await client.run("PRAGMA ignore_check_constraints = OFF");
        strictEqual(await prepared(), 275);
      }
      await client.run(`DELETE FROM shelf WHERE id = 0; BEGIN; PRAGMA ignore_check_constraints = ON;
        ALTER TABLE shelf ADD width NOT NULL DEFAULT 0 CHECK (width > 0); UPDATE shelf SET width = 80;
        PRAGMA ignore_check_constraints = OFF; COMMIT`);
      deepStrictEqual(await other.values("SELECT * FROM shelf"), [[1, 80]]);
    });

    await test.step("case_sensitive_like", async () => {
      await client.run(`PRAGMA case_sensitive_like = ON;
        CREATE TABLE word (text TEXT COLLATE NOCASE CHECK (text NOT LIKE 'x%'), is_a AS (text LIKE 'a%') STORED);
        CREATE INDEX word_text ON word (text); CREATE INDEX word_a ON word (is_a) WHERE text LIKE 'a%';
        INSERT INTO word VALUES ('ab'), ('Ab'), ('b'); UPDATE word SET text = 'AB' WHERE text LIKE 'b%'`);
      const count = "SELECT count(*) FROM word WHERE text LIKE 'a%'";
      for (let run = 0; run < RUNS; run++) {
        deepStrictEqual(await client.values(count), [[1]]);
        deepStrictEqual(await other.values(count), [[3]]);
      }
      deepStrictEqual(
        await client.values("SELECT text FROM word WHERE text LIKE ? ESCAPE ?", "!A_", "!"),
        [["AB"], ["Ab"]].reverse(),
      );
      strictEqual((await client.failure("INSERT INTO word SELECT 'X' WHERE 'a' LIKE 'a'"))[0], 275);
      deepStrictEqual(await other.values("PRAGMA integrity_check"), [["ok"]]);
      await client.run("CREATE TABLE copy AS SELECT * FROM word WHERE text LIKE 'a%'");
      await client.run(`CREATE VIEW a_words AS ${count}`);
      deepStrictEqual(await other.values("SELECT count(*), (SELECT * FROM a_words) FROM copy"), [[1, 3]]);
      match(
        (await client.failure("INSERT INTO copy SELECT *, 1 FROM a_words"))[1],
        /LIKE in a view or trigger/,
      );
      await client.run("PRAGMA case_sensitive_like = OFF");
      deepStrictEqual(await client.values(count), [[3]]);
    });

    await test.step("query_only", async () => {
      const prepared = await prepare(client, "DELETE FROM step");
      await client.run("PRAGMA query_only = ON");
      strictEqual(await prepared(), 8);
      for (const sql of ["BEGIN IMMEDIATE", "PRAGMA user_version = 1", "DROP TABLE step", "VACUUM"]) {
        deepStrictEqual(await client.failure(sql), [8, "attempt to write a readonly database"]);
      }
      deepStrictEqual(
        [await client.values("PRAGMA query_only"), await other.values("PRAGMA query_only")],
        [
          [[
            1,
          ]],
          [[0]],
        ],
      );
      await other.run("DELETE FROM step");
      await client.run("PRAGMA query_only = OFF");
      strictEqual(await prepared(), 0);
    });

    await test.step("other ports reject the PRAGMAs", async () => {
      for (const name of ["query_only", "case_sensitive_like", "ignore_check_constraints"]) {
        await rejects(write(node, `PRAGMA ${name} = ON`), { code: "statement_refused" });
      }
    });
  });
}

Deno.test("ignore_check_constraints needs the schema permission", async () => {
  await using wire = await WireNode.start();
  await (await wire.open()).run("CREATE TABLE shelf (id CHECK (id > 0))");
  const principal: Principal = {
    id: undefined,
    role: "client",
    grants: [{ database: "test.db", right: "write" }],
  };
  const node = openAccess(wire.node, new SystemClock()).nodeFor(principal);
  wire.server.authenticate = () => Promise.resolve({ node, principal });
  const client = await wire.open();
  const [code, message] = await client.failure("PRAGMA ignore_check_constraints = ON");
  strictEqual(code, 23);
  match(message, /schema permission/);
  await client.run("PRAGMA ignore_check_constraints = OFF; PRAGMA case_sensitive_like = ON");
  const insert = "INSERT INTO shelf VALUES (0)";
  strictEqual((await client.failure(insert))[0], 275);
  await rejects(write(node, `/*dqlite ignore_check_constraints*/${insert}`), { code: "forbidden" });
});

Deno.test("legacy_alter_table lasts from one request of a connection to the next", async () => {
  await using wire = await WireNode.start();
  const client = await wire.open();
  await client.run("CREATE TABLE t (a); CREATE VIEW v AS SELECT a FROM t");
  await client.run("PRAGMA legacy_alter_table = ON");
  await client.run(`ALTER TABLE "t" RENAME TO u`);
  deepStrictEqual(await client.values("SELECT sql FROM sqlite_schema WHERE name = 'v'"), [[
    "CREATE VIEW v AS SELECT a FROM t",
  ]]);
});

Deno.test("Exec returns the connection's counters, which only INSERT, UPDATE and DELETE change", async () => {
  await using wire = await WireNode.start();
  const client = await wire.open();
  const counters = async (sql: string): Promise<unknown[]> => {
    const { lastInsertRowid, changes } = await client.run(sql);
    return [lastInsertRowid, changes];
  };
  await client.run(
    "CREATE TABLE seat (id INTEGER PRIMARY KEY, taken); INSERT INTO seat VALUES (6, 0), (7, 0)",
  );
  deepStrictEqual(await counters("BEGIN IMMEDIATE; UPDATE seat SET taken = 1; COMMIT"), [7, 2]);
  deepStrictEqual(await counters("INSERT INTO seat VALUES (0, 0)"), [0, 1]);
  deepStrictEqual(await counters("CREATE TABLE other (a)"), [0, 1]);
});
