import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { connect, type Database, isWalraftError } from "../../net/client/mod.ts";
import { capturedContext } from "../support/captured_context.ts";
import { writeOlderProgram } from "./older_program.ts";
import { ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const FAMILY = [
  "CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT)",
  "CREATE TABLE child (id INTEGER PRIMARY KEY, parent_id INTEGER REFERENCES parent (id) ON DELETE CASCADE)",
  "INSERT INTO parent VALUES (1, 'a'), (2, 'b')",
  "INSERT INTO child VALUES (1, 1), (2, 1), (3, 2)",
];

/** As drizzle-kit writes it. */
const REBUILD = `PRAGMA foreign_keys=OFF;--> statement-breakpoint
CREATE TABLE \`__new_parent\` (
	\`id\` integer PRIMARY KEY NOT NULL,
	\`name\` text DEFAULT '' NOT NULL
);
--> statement-breakpoint
INSERT INTO \`__new_parent\`("id", "name") SELECT "id", "name" FROM \`parent\`;--> statement-breakpoint
DROP TABLE \`parent\`;--> statement-breakpoint
ALTER TABLE \`__new_parent\` RENAME TO \`parent\`;--> statement-breakpoint
PRAGMA foreign_keys=ON;`;

async function childRows(db: Database): Promise<number> {
  return Number((await db.first<{ n: number }>("SELECT count(*) AS n FROM child"))?.n);
}

Deno.test("a table that others refer to is rebuilt through any member, and no row is lost", async () => {
  await using cluster = await ProcessCluster.start(3);
  const urls = cluster.nodes.map(({ url }) => url);
  for (const [number, url] of urls.entries()) {
    const db = connect(url, { database: `file${number}`, discover: false });
    strictEqual(await db.migrate([FAMILY, REBUILD]), 2);
    strictEqual(await db.migrate([FAMILY, REBUILD]), 0);
    strictEqual(await childRows(db), 3, "a migration that is a file");

    const statements = REBUILD.split("--> statement-breakpoint").slice(1, -1);
    await db.batch(statements, { foreignKeys: "off" });
    strictEqual(await childRows(db), 3, "a batch that says so");

    const lossy = statements.map((sql) => sql.replace("FROM `parent`", "FROM `parent` WHERE id = 1"));
    const isRejected = (error: unknown) => {
      ok(isWalraftError(error, "constraint_failed"), String(error));
      match(error.message, /rows of child \(1\) refer to rows that were deleted/);
      return true;
    };
    await rejects(db.batch(lossy, { foreignKeys: "off" }), isRejected);
    await rejects(db.migrate([FAMILY, REBUILD, lossy], { foreignKeys: "off" }), isRejected);
    await db.batch(lossy, { foreignKeys: "unchecked" });
    strictEqual(await childRows(db), 3);

    const inTransaction = db.transaction((tx) => tx.execute("PRAGMA foreign_keys = OFF"));
    await rejects(inTransaction, /to rebuild a referenced table, send this PRAGMA/);
    await rejects(
      db.execute("PRAGMA foreign_keys = OFF"),
      /send this PRAGMA and the other statements as one batch/,
    );
  }
});

interface Ended {
  readonly way: string;
  readonly db: Database;
  readonly code: number;
  readonly printed: string;
}

/** A node, and a folder for scripts. */
class Scene implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "walraft-scripts-" });
  readonly #cluster: ProcessCluster;
  readonly url: string;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
    this.url = cluster.nodes[0]?.url ?? "";
  }

  static async start(): Promise<Scene> {
    return new Scene(await ProcessCluster.start(1));
  }

  /** `empty`: it does not exist. `full`: it has a table already, with an id that was given and deleted. */
  async database(name: string, state: "empty" | "full"): Promise<Database> {
    const db = connect(this.url, { database: name });
    if (state === "full") {
      await db.batch([
        "CREATE TABLE older (id INTEGER PRIMARY KEY AUTOINCREMENT)",
        "INSERT INTO older VALUES (7)",
        "DELETE FROM older",
      ]);
    }
    return db;
  }

  /** Runs the script in each way that there is, each time in a database of its own. */
  async *ways(script: string | Uint8Array<ArrayBuffer>): AsyncGenerator<Ended> {
    const file = `${this.folder}/a script.sql`;
    const bytes = typeof script === "string" ? new TextEncoder().encode(script) : script;
    Deno.writeFileSync(file, bytes);
    for (const state of ["empty", "full"] as const) {
      for (const way of ["load", "load in small batches", "standard input", ".read"]) {
        const name = `d${crypto.randomUUID().slice(0, 8)}`;
        const db = await this.database(name, state);
        const context = capturedContext({ input: bytes });
        const code = await runCommandLine(this.#commandOf(way, name, file), context);
        const printed = context.output.out + context.output.err;
        yield { way: `${way}, ${state}: ${printed}`, db, code, printed };
      }
    }
  }

  #commandOf(way: string, database: string, file: string): string[] {
    const place = [this.url, database];
    if (way === "load") return ["load", ...place, file];
    if (way === "standard input") return ["shell", ...place];
    if (way === ".read") return ["shell", ...place, "-c", `.read "${file}"`];
    return ["load", ...place, file, "--batch-statements", "2"];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.folder, { recursive: true });
    await this.#cluster[Symbol.asyncDispose]();
  }
}

const rowsOf = async (db: Database, sql: string): Promise<unknown[]> =>
  (await db.query(sql, [], { rows: "arrays" })).rows;

Deno.test("a script goes in whole by load, .read and standard input, into databases with tables and new ones", async (test) => {
  await using scene = await Scene.start();
  const scripts: { name: string; sql: string; query: string; rows: unknown[][] }[] = [
    {
      name: "a child table before its parent",
      sql: `PRAGMA foreign_keys=OFF;
        BEGIN TRANSACTION;
        CREATE TABLE level (id INTEGER PRIMARY KEY, map_id INTEGER REFERENCES map (id) ON DELETE CASCADE);
        INSERT INTO level VALUES (1, 1);
        INSERT INTO level VALUES (2, 2);
        INSERT INTO level VALUES (3, 9);
        CREATE TABLE map (id INTEGER PRIMARY KEY);
        INSERT INTO map VALUES (1);
        INSERT INTO map VALUES (2);
        COMMIT;`,
      query: "SELECT level.id, map_id FROM level JOIN map ON map.id = map_id",
      rows: [[1, 1], [2, 2]],
    },
    {
      name: "a table that is rebuilt",
      sql: `${FAMILY.join(";\n")};\n${REBUILD}`,
      query: "SELECT count(*) FROM child",
      rows: [[3]],
    },
    {
      name: "a dump of sqlite3 with AUTOINCREMENT, full text and settings of a file",
      sql: `PRAGMA foreign_keys=OFF;
        PRAGMA page_size=4096; PRAGMA encoding="UTF-8"; PRAGMA journal_mode=DELETE;
        BEGIN TRANSACTION;
        CREATE TABLE city (id INTEGER PRIMARY KEY AUTOINCREMENT, name);
        INSERT INTO city VALUES (2, 'Århus');
        PRAGMA writable_schema=ON;
        INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','docs','docs',0,'CREATE VIRTUAL TABLE docs USING fts5(title)');
        CREATE TABLE IF NOT EXISTS 'docs_data'(id INTEGER PRIMARY KEY, block BLOB);
        INSERT INTO docs_data VALUES(1,X'0101');
        INSERT INTO docs_data VALUES(10,X'000000000101010001010101');
        INSERT INTO docs_data VALUES(137438953473,X'0000000e063068656c6c6f01020204');
        CREATE TABLE IF NOT EXISTS 'docs_idx'(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;
        INSERT INTO docs_idx VALUES(1,X'',2);
        CREATE TABLE IF NOT EXISTS 'docs_content'(id INTEGER PRIMARY KEY, c0);
        INSERT INTO docs_content VALUES(1,'hello');
        CREATE TABLE IF NOT EXISTS 'docs_docsize'(id INTEGER PRIMARY KEY, sz BLOB);
        INSERT INTO docs_docsize VALUES(1,X'01');
        CREATE TABLE IF NOT EXISTS 'docs_config'(k PRIMARY KEY, v) WITHOUT ROWID;
        INSERT INTO docs_config VALUES('version',4);
        CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq);
        DELETE FROM sqlite_sequence;
        INSERT INTO sqlite_sequence VALUES('city',5);
        PRAGMA writable_schema=OFF;
        COMMIT;
        ANALYZE;
        VACUUM;`,
      query:
        "SELECT name, docs.rowid, seq FROM docs, sqlite_sequence WHERE docs MATCH 'hello' AND name <> 'older'",
      rows: [["city", 1, 5]],
    },
  ];
  for (const { name, sql, query, rows } of scripts) {
    await test.step(name, async () => {
      for await (const { way, db, code } of scene.ways(sql)) {
        strictEqual(code, 0, way);
        deepStrictEqual(await rowsOf(db, query), rows, way);
        const older = await rowsOf(db, "SELECT name FROM sqlite_schema WHERE name = 'older'");
        // Its ids are not given away again.
        if (older.length > 0) {
          strictEqual((await db.execute("INSERT INTO older DEFAULT VALUES")).lastInsertRowid, 8, way);
        }
      }
    });
  }
});

Deno.test("a script is read in UTF-8 and UTF-16, and refused in any other encoding", async () => {
  await using scene = await Scene.start();
  const sql = "CREATE TABLE t (a);\r\nINSERT INTO t VALUES ('é');\r\n";
  const utf16 = new Uint8Array(Uint16Array.from(`\uFEFF${sql}`, (each) => each.charCodeAt(0)).buffer);
  for (const bytes of [new TextEncoder().encode(`\uFEFF${sql}`), utf16]) {
    for await (const { way, db, code } of scene.ways(bytes)) {
      strictEqual(code, 0, way);
      deepStrictEqual(await rowsOf(db, "SELECT a FROM t"), [["é"]], way);
    }
  }
  for await (const { way, code, printed } of scene.ways(Uint8Array.from(sql, (each) => each.charCodeAt(0)))) {
    strictEqual(code, 1, way);
    match(printed, /not UTF-8 text \(line 2\); .*iconv/);
  }
});

Deno.test("a statement may have more than 4 MiB, and a dump more than a request", async () => {
  await using scene = await Scene.start();
  const mebi = 1024 * 1024;
  const rows = Array.from({ length: 5 }, (_, id) => `(${id}, '${"é".repeat(mebi)}')`);
  const sql = `PRAGMA foreign_keys=OFF;
    BEGIN TRANSACTION;
    CREATE TABLE t (id INTEGER PRIMARY KEY, data);
    INSERT INTO t VALUES ${rows};
    INSERT INTO t VALUES (5, x'${"ab".repeat(4 * mebi)}');
    COMMIT;`;
  const query = "SELECT count(*), sum(length(data)), typeof(max(data)) FROM t";
  for await (const { way, db, code, printed } of scene.ways(sql)) {
    // A transaction for a database with tables is one request.
    if (/^(?:standard input|\.read), full/.test(way)) {
      deepStrictEqual([code, /because d\w+ has tables; .*Use walraft load/.test(printed)], [1, true], way);
      continue;
    }
    strictEqual(code, 0, way);
    deepStrictEqual(await rowsOf(db, query), [[6, 9 * mebi, "blob"]], way);
  }
});

Deno.test("a shell transaction without foreign keys is refused when it breaks some", async () => {
  await using scene = await Scene.start();
  const db = await scene.database("family", "empty");
  await db.batch(FAMILY);
  const lossy = `PRAGMA foreign_keys=OFF; BEGIN; ${
    REBUILD.replace("FROM `parent`", "FROM `parent` WHERE id = 1")
  } COMMIT;`;
  const { code, stderr } = await walraft(["shell", scene.url, "family"], { input: lossy });
  strictEqual(code, 1);
  match(stderr, /rows of child \(1\) refer to rows that were deleted/);
  deepStrictEqual(await rowsOf(db, "SELECT count(*) FROM parent, child"), [[6]]);
});

Deno.test("load runs a script with VACUUM and full text with the permissions that the program has", async () => {
  await using scene = await Scene.start();
  const file = `${scene.folder}/vacuum.sql`;
  await Deno.writeTextFile(file, "CREATE TABLE t (a);\nINSERT INTO t VALUES (1);\nVACUUM;\nANALYZE;\n");
  const { code, stdout, stderr } = await walraft(["load", scene.url, "new", file]);
  strictEqual(code, 0, stdout + stderr);
  const piped = await walraft(["shell", scene.url, "new"], { input: await Deno.readFile(file) });
  match(piped.stderr, /line 1: .*table t already exists/);
});

/** Members of this release run batches without foreign keys, and would not look at what they leave. */
const OLDER_COMMIT = "d8f59a3de960a67902263e694d3df98a9c0d0be4";

Deno.test("a leader of an older version does not ignore how a batch treats foreign keys", async (test) => {
  await using cluster = new ProcessCluster(await Deno.makeTempDir({ prefix: "walraft-older-" }), []);
  const missing = await writeOlderProgram(OLDER_COMMIT, cluster.folder);
  await test.step({
    name: missing === undefined ? "it refuses what it cannot do" : `skipped without the history: ${missing}`,
    ignore: missing !== undefined,
    fn: async () => {
      const [leader, member] = [cluster.addNode(), cluster.addNode()];
      leader.program = `${cluster.folder}/main.ts`;
      leader.start();
      await cluster.ready();
      member.start();
      await cluster.ready();
      strictEqual(await cluster.leader(), leader);
      // Each with a client that has not heard yet who leads: an older leader refuses the field itself.
      const through = () => connect(member.url, { database: "main", discover: false });
      const db = through();
      await db.batch(FAMILY);
      await rejects(
        through().batch(["DELETE FROM parent"], { foreignKeys: "off" }),
        /the leader runs an older version.*; upgrade/,
      );
      await rejects(db.migrate([REBUILD]), /foreign_keys/);
      strictEqual(await childRows(db), 3);
      await through().batch(["DELETE FROM parent"], { foreignKeys: "unchecked" });
      strictEqual(await childRows(db), 3);
    },
  });
});
