import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect, isWalraftError } from "../../client/mod.ts";
import { LOAD, type LoadOptions } from "./load.ts";
import { openSource, type Source } from "../backup/source.ts";
import { checkSource, upload } from "../backup/upload.ts";

interface Scene {
  readonly node: SqliteNode;
  readonly directory: string;
  /** Writes a file, loads it, and returns the output. */
  load(
    name: string,
    content: string | Uint8Array | undefined,
    options?: Partial<LoadOptions>,
  ): Promise<string>;
}

async function withScene(run: (scene: Scene) => Promise<void>): Promise<void> {
  await using node = new SqliteNode();
  const directory = await Deno.makeTempDir();
  try {
    await run({
      node,
      directory,
      load: async (name, content, options = {}) => {
        const file = `${directory}/${name}`;
        if (typeof content === "string") await Deno.writeTextFile(file, content);
        else if (content !== undefined) await Deno.writeFile(file, content);
        const context = capturedContext();
        const code = await LOAD.run(
          {
            urls: [node.url],
            token: undefined,
            timeoutMs: 5_000,
            database: "main",
            file,
            replace: false,
            batchStatements: 3,
            ...options,
          },
          context,
        );
        assert.equal(code, 0);
        assert.equal(context.output.err, "", "no progress bar without a terminal");
        return context.output.out;
      },
    });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

function makeDatabase(path: string, sql: string): void {
  const db = new DatabaseSync(path);
  db.exec(sql);
  db.close();
}

Deno.test("load uploads a database file unchanged", async () => {
  await withScene(async ({ node, directory, load }) => {
    makeDatabase(`${directory}/a.db`, "CREATE TABLE t (a); INSERT INTO t VALUES ('x'), (zeroblob(300000))");
    const out = await load("a.db", undefined);
    assert.match(out, /a\.db loaded into main: \d+ pages, [\d.]+ KiB, index 11, [\d.]+ s\n$/);
    assert.deepEqual(node.rows("main", "SELECT count(*) AS n, max(length(a)) AS l FROM t"), [{
      n: 2,
      l: 300_000,
    }]);
    assert.deepEqual(node.seen("/v1/databases/main")[0]?.bytes, await Deno.readFile(`${directory}/a.db`));
  });
});

Deno.test("loading a script keeps the collation from MySQL's CREATE DATABASE", async () => {
  for (const marker of ["walraft mysql order 1 general", "walraft mysql case-sensitive"]) {
    await withScene(async ({ node, load }) => {
      await load("created.sql", `CREATE VIEW "${marker}" AS SELECT 1`);
      await load("seed.sql", "CREATE TABLE t (a)");
      assert.deepEqual(node.rows("main", "SELECT name FROM sqlite_schema ORDER BY name"), [
        { name: "t" },
        { name: marker },
      ]);
    });
  }
});

Deno.test("load shows a progress bar on a terminal and clears it", async () => {
  await using node = new SqliteNode();
  const directory = await Deno.makeTempDir();
  makeDatabase(`${directory}/a.db`, "CREATE TABLE t (a)");
  const context = capturedContext({ columns: 100 });
  await LOAD.run(
    {
      urls: [node.url],
      token: undefined,
      timeoutMs: 5_000,
      database: "main",
      file: `${directory}/a.db`,
      replace: false,
      batchStatements: 3,
    },
    context,
  );
  await Deno.remove(directory, { recursive: true });
  assert.match(
    context.output.err,
    /^\rsending \[#+\.*\] {1,3}\d+ % {2}8\.0 KiB of 8\.0 KiB {2}\S+ \S+\/s\r +\r$/,
  );
});

Deno.test("load rejects invalid database files before uploading", async () => {
  await withScene(async ({ node, directory, load }) => {
    makeDatabase(`${directory}/a.db`, "CREATE TABLE t (a)");
    const bytes = await Deno.readFile(`${directory}/a.db`);
    const odd = bytes.slice();
    odd.set([0x12, 0x34], 16);
    await assert.rejects(
      load("short.db", bytes.slice(0, 5_000)),
      /short\.db: it is truncated: its 5000 bytes are not a whole number of 4096-byte pages/,
    );
    await assert.rejects(load("tiny.db", bytes.slice(0, 50)), /less than a database header/);
    await assert.rejects(load("odd.db", odd), /page size 4660 is invalid/);
    await assert.rejects(load("text.sqlite", "SELECT 1"), /not a SQLite database/);
    await assert.rejects(load("empty.sql", ""), /it is empty/);
    await assert.rejects(load("none.sql", undefined), /Cannot load .*none\.sql: /);
    await Deno.writeTextFile(`${directory}/a.db-wal`, "frames");
    await assert.rejects(load("a.db", undefined), /changes are still in .*a\.db-wal/);
    assert.equal(node.requests.length, 0);
  });
});

Deno.test("load finds the WAL of a file that has symlinks or hard links", async () => {
  await withScene(async ({ node, directory, load }) => {
    const path = (name: string) => `${directory}/${name}`;
    await Deno.mkdir(path("real"));
    await Deno.symlink("real", path("folder"));
    await Deno.symlink("real/shop.db", path("link.db"));
    await Deno.symlink("link.db", path("second.db"));
    const program = new DatabaseSync(path("real/shop.db"));
    program.exec("PRAGMA journal_mode = WAL; CREATE TABLE t (a)");
    await Deno.link(path("real/shop.db"), path("real/hard.db"));
    const names = ["real/shop.db", "link.db", "second.db", "folder/shop.db", "real/hard.db"];
    for (const name of names) {
      await assert.rejects(
        load(name, undefined),
        /changes are still in \S+shop\.db-wal; .* take a copy: sqlite3 \S+shop\.db "\.backup/,
        name,
      );
    }
    program.close();
    assert.equal(node.requests.length, 0);
    const hard = capturedContext();
    await checkSource(await openSource(path("real/hard.db"), hard), hard);
    assert.match(
      hard.output.err,
      /^Note: \S+hard\.db is a database in WAL mode\. .*cannot be seen from here/,
    );
    await Deno.remove(path("real/hard.db"));
    for (const name of names.slice(0, -1)) {
      await load(name, undefined, { replace: true });
      assert.deepEqual(node.rows("main", "SELECT count(*) AS n FROM t"), [{ n: 0 }]);
    }
    // SQLite before 3.10 puts the WAL next to the link.
    await Deno.writeTextFile(path("link.db-wal"), "frames");
    await assert.rejects(
      load("link.db", undefined, { replace: true }),
      /changes are still in \S+link\.db-wal/,
    );
  });
});

Deno.test("load rejects a file whose changes are in the log of a SQLite fork", async () => {
  await withScene(async ({ node, directory, load }) => {
    makeDatabase(`${directory}/plain.db`, "CREATE TABLE t (a)");
    const plain = await Deno.readFile(`${directory}/plain.db`);
    const forks = [
      { name: "a.db", version: 255, log: "a.db-log", emptyBytes: 56 },
      { name: "b.c.sqlite", version: 255, log: "b.c.db-log", emptyBytes: 56 },
      { name: "d", version: 255, log: "d.db-log", emptyBytes: 56 },
      { name: "e.db", version: 3, log: "e.db-wal2", emptyBytes: 0 },
    ];
    for (const { name, version, log, emptyBytes } of forks) {
      const bytes = plain.slice().fill(version, 18, 20);
      await Deno.writeFile(`${directory}/${log}`, new Uint8Array(emptyBytes + 1));
      node.requests.length = 0;
      await assert.rejects(
        load(name, bytes),
        new RegExp(`changes are still in \\S+${log}; .*PRAGMA journal_mode`),
      );
      assert.equal(node.requests.length, 0);
      // The log belongs to another file if this one is in a standard mode.
      await load(name, plain, { replace: true });
      await Deno.truncate(`${directory}/${log}`, emptyBytes);
      await Deno.writeFile(`${directory}/${name}`, bytes);
      const context = capturedContext();
      const source = await openSource(`${directory}/${name}`, context);
      await checkSource(source, context);
      assert.equal(context.output.err, "");
      await checkSource({ ...source, path: undefined }, context);
      assert.match(context.output.err, /^Note: .* cannot be seen from here; .*PRAGMA journal_mode/);
    }
  });
});

Deno.test("load explains how to unpack compressed files and archives", async () => {
  await withScene(async ({ node, directory, load }) => {
    await Deno.writeTextFile(`${directory}/dump.sql`, "CREATE TABLE t (a)");
    await new Deno.Command("gzip", { args: [`${directory}/dump.sql`] }).output();
    for (const name of ["dump.sql.gz", "dump.db"]) {
      const bytes = await Deno.readFile(`${directory}/dump.sql.gz`);
      await assert.rejects(load(name, bytes), /: it is compressed; .*: zcat FILE \| walraft load … -$/);
    }
    await assert.rejects(load("a.dump", "PGDMP\x01"), /a PostgreSQL archive; .*pg_restore -f - FILE/);
    await assert.rejects(load("a.db", new Uint8Array(4_096).fill(77)), /not a SQLite database/);
    assert.equal(node.requests.length, 0);
  });
});

Deno.test("load rejects a hot journal but accepts a persisted one", async () => {
  await withScene(async ({ directory, load }) => {
    const program = new DatabaseSync(`${directory}/a.db`);
    program.exec("PRAGMA journal_mode = PERSIST; CREATE TABLE t (a); PRAGMA cache_size = 5");
    assert.ok(Deno.statSync(`${directory}/a.db-journal`).size > 0);
    await load("a.db", undefined);
    program.exec(
      "BEGIN; WITH n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 999) INSERT INTO t SELECT zeroblob(500) FROM n",
    );
    await assert.rejects(load("a.db", undefined), /changes are still in .*a\.db-journal/);
    program.exec("ROLLBACK");
    program.close();
    await load("a.db", undefined, { replace: true });
  });
});

Deno.test("load changes nothing if the file is modified during the upload", async () => {
  await withScene(async ({ node, directory, load }) => {
    makeDatabase(`${directory}/a.db`, "CREATE TABLE t (a); INSERT INTO t VALUES (zeroblob(3000000))");
    const context = capturedContext();
    const source = await openSource(`${directory}/a.db`, context);
    const { open } = source;
    const changing: Source = {
      ...source,
      open: (onBytes) =>
        open((bytes) => {
          if (bytes === source.bytes) makeDatabase(`${directory}/a.db`, "UPDATE t SET a = zeroblob(2999999)");
          onBytes(bytes);
        }),
    };
    await assert.rejects(
      upload(connect(node.url), "main", changing, { timeoutMs: 5_000, ifUnchangedSince: undefined }, context),
      /Cannot load \S+a\.db: it was modified while it was being read/,
    );
    assert.equal(node.databases.size, 0);
    await load("a.db", undefined);
  });
});

Deno.test("load replaces tables only with --replace, and suggests commands to replace or append", async () => {
  await withScene(async ({ node, directory, load }) => {
    makeDatabase(`${directory}/a b.db`, "CREATE TABLE price (a)");
    node.databases.set("main", new DatabaseSync(":memory:"));
    await load("a b.db", undefined);
    await assert.rejects(load("a b.db", undefined), (error: Error) => {
      const command = `walraft load --url ${node.url} main`;
      assert.equal(
        error.message,
        `Cannot load ${directory}/a b.db: main already has tables (12.0 KiB). To replace the database: ${command} ` +
          `'${directory}/a b.db' --replace. To add to it: sqlite3 FILE .dump | ${command} -`,
      );
      return true;
    });
    assert.match(await load("a b.db", undefined, { replace: true }), /; it replaced 12\.0 KiB\n$/);
    const script = "CREATE TABLE price (b); INSERT INTO price VALUES (5);";
    assert.match(
      await load("new.sql", script, { replace: true }),
      /2 statements, .*; it replaced 12\.0 KiB\n$/,
    );
    assert.deepEqual(node.rows("main", "SELECT b FROM price"), [{ b: 5 }]);
  });
});

Deno.test("load does not replace tables that another client creates while the script runs", async () => {
  await using node = new SqliteNode();
  const context = capturedContext();
  async function* script() {
    yield new TextEncoder().encode(`CREATE TABLE t (a); -- ${"long ".repeat(100)}\n`);
    await connect(node.url).database("main").execute("CREATE TABLE other (b)");
    yield new TextEncoder().encode("INSERT INTO t VALUES (1);");
  }
  const input = { isTerminal: false, bytes: () => ReadableStream.from(script()) };
  const options = { urls: [node.url], token: undefined, timeoutMs: 5_000, database: "main", file: "-" };
  await assert.rejects(
    LOAD.run({ ...options, replace: false, batchStatements: 3 }, { ...context, input }),
    /Cannot replace main: another client created tables in it/,
  );
  assert.deepEqual(node.rows("main", "SELECT name FROM sqlite_schema"), [{ name: "other" }]);
});

Deno.test("load reads a database or a script from standard input and from other pipes", async () => {
  await withScene(async ({ node, directory }) => {
    const load = async (file: string, input: string | Uint8Array<ArrayBuffer>) => {
      const context = capturedContext({ input });
      const options = { urls: [node.url], token: undefined, timeoutMs: 5_000, database: "main", file };
      await LOAD.run({ ...options, replace: true, batchStatements: 3 }, context);
      return context.output;
    };
    makeDatabase(`${directory}/a.db`, "CREATE TABLE t (a); INSERT INTO t VALUES ('x')");
    const bytes = await Deno.readFile(`${directory}/a.db`);
    for (const name of ["-", "/dev/stdin", "/dev/fd/0"]) {
      const { out, err } = await load(name, bytes);
      assert.match(out, /^standard input loaded into main: 2 pages, 8\.0 KiB, /);
      assert.equal(err, "");
      assert.deepEqual(node.rows("main", "SELECT a FROM t"), [{ a: "x" }]);
      await load(name, "CREATE TABLE s (b);\nINSERT INTO s VALUES ('é')");
      assert.deepEqual(node.rows("main", "SELECT b FROM s"), [{ b: "é" }]);
    }
    await assert.rejects(load("-", bytes.slice(0, 5_000)), /standard input: it is truncated: its 5000 bytes/);
    await assert.rejects(
      load("-", bytes.slice(0, 4_096)),
      /standard input: it is truncated: it has 1 of its 2 pages/,
    );
    await assert.rejects(load("-", ""), /Cannot load standard input: it is empty/);
    await assert.rejects(load("-", "CREATE TABLE t (a);\nNOPE;"), /standard input:2: near "NOPE"/);
    assert.deepEqual(node.rows("main", "SELECT b FROM s"), [{ b: "é" }]);
    bytes.set([2, 2], 18);
    assert.match((await load("-", bytes)).err, /^Note: standard input is a database in WAL mode\. /);

    await new Deno.Command("mkfifo", { args: [`${directory}/pipe`] }).output();
    const written = Deno.writeTextFile(`${directory}/pipe`, "CREATE TABLE p (c)");
    assert.match((await load(`${directory}/pipe`, "")).out, /pipe loaded into main: 1 statements/);
    await written;
    assert.deepEqual(node.rows("main", "SELECT name FROM sqlite_schema"), [{ name: "p" }]);
  });
});

const DUMP = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES parent);
INSERT INTO child VALUES (1, 10), (2, 20);
CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT);
INSERT INTO parent VALUES (10, 'a;b'), (20, 'c
d');
CREATE TRIGGER guard BEFORE DELETE ON parent BEGIN SELECT RAISE(ABORT, 'no;'); END;
COMMIT;
PRAGMA user_version = 7`;

Deno.test("load runs a script for a new database locally and uploads the result atomically", async () => {
  await withScene(async ({ node, load }) => {
    const out = await load("dump.sql", DUMP);
    assert.match(out, /dump\.sql loaded into main: 9 statements, \d+ pages, /);
    assert.deepEqual(node.rows("main", "SELECT name FROM parent JOIN child ON parent = parent.id"), [
      { name: "a;b" },
      { name: "c\nd" },
    ]);
    // The command checks for tables twice: at the start, and when the file is ready.
    assert.deepEqual(
      node.requests.slice(0, 4).map(({ method }) => method),
      ["GET", "POST", "POST", "PUT"],
    );
    const sent = node.seen("/v1/databases/main").at(-1)?.bytes ?? new Uint8Array();
    assert.equal(new DataView(sent.buffer, sent.byteOffset).getUint32(60), 7, "user_version");
    assert.deepEqual([sent[18], sent[19]], [1, 1], "not in WAL mode");
    await load("blank.sql", "PRAGMA journal_mode = wal; -- nothing else", { database: "blank" });
    assert.ok(node.databases.has("blank"));
  });
});

Deno.test("load sends a script to a database with tables in atomic batches", async () => {
  await withScene(async ({ node, load }) => {
    await load("dump.sql", DUMP);
    const rows = Array.from(
      { length: 8 },
      (_, i) => `INSERT INTO child VALUES (${100 + i}, ${i < 4 ? 500 : 10});`,
    );
    const script = [
      "PRAGMA page_size = 512;",
      "BEGIN;",
      ...rows.slice(0, 2),
      "INSERT INTO parent VALUES (500, 'late');",
      ...rows.slice(2),
      "COMMIT; VACUUM;",
    ];
    const out = await load("more.sql", script.join("\n"));
    assert.match(out, /more\.sql loaded into main: 9 statements in 3 batches, 9 rows changed, index \d+/);
    assert.deepEqual(node.rows("main", "SELECT count(*) AS n FROM child"), [{ n: 10 }]);
    const batches = node.seen("/v1/databases/main/batch").map((request) =>
      request.json?.statements as { sql: string }[]
    );
    assert.deepEqual(batches.map((statements) => statements.length), [5, 5, 5]);
    for (const [first] of batches) assert.equal(first?.sql, "PRAGMA defer_foreign_keys = ON");
  });
});

Deno.test("load preserves last_insert_rowid() across batches", async () => {
  await withScene(async ({ node, load }) => {
    await load("schema.sql", "CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a_id)");
    const pair = (id: number) => `INSERT INTO a VALUES (${id}); INSERT INTO b VALUES (last_insert_rowid());`;
    await load("rows.sql", [10, 20, 30, 40].map(pair).join("\n"), { batchStatements: 3 });
    assert.deepEqual(node.rows("main", "SELECT a_id FROM b"), [10, 20, 30, 40].map((id) => ({ a_id: id })));
  });
});

Deno.test("load reports the failing line and how much was loaded", async () => {
  await withScene(async ({ node, load }) => {
    await assert.rejects(
      load("bad.sql", "CREATE TABLE t (a);\n\nINSERT INTO nope VALUES (1);"),
      /bad\.sql:3: no such table: nope/,
    );
    assert.equal(node.databases.size, 0);
    await load("good.sql", "CREATE TABLE t (a PRIMARY KEY);");
    const script = [
      "INSERT INTO t VALUES (1);",
      "INSERT INTO t VALUES (2);",
      "INSERT INTO t VALUES (3);",
      "INSERT INTO t VALUES (4);",
      "INSERT INTO t VALUES (1);",
    ];
    await assert.rejects(load("twice.sql", script.join("\n")), (error) => {
      assert.ok(isWalraftError(error, "constraint_failed"));
      assert.match(
        error.message,
        /twice\.sql:5: UNIQUE constraint failed: t\.a; everything up to line 3 was loaded$/,
      );
      return true;
    });
    assert.deepEqual(node.rows("main", "SELECT count(*) AS n FROM t"), [{ n: 3 }]);
  });
});

Deno.test("load reports a split statement that was partly loaded", async () => {
  await withScene(async ({ node, load }) => {
    await load("good.sql", "CREATE TABLE t (a PRIMARY KEY, b);");
    const rows = (first: number) =>
      Array.from({ length: 6 }, (_, i) => `(${first + i}, '${"x".repeat(1 << 20)}')`);
    await assert.rejects(
      load("large.sql", `INSERT INTO t VALUES ${rows(1)};\nINSERT INTO t VALUES (1, '');`),
      /large\.sql:2: UNIQUE constraint failed: t\.a; everything up to line 1 was loaded$/,
    );
    await assert.rejects(
      load("larger.sql", `INSERT INTO t VALUES ${[...rows(11), "(1, '')"]};`),
      /larger\.sql:1: UNIQUE .*; the first 0 statements, and a part of the next one, had been loaded$/,
    );
    assert.ok(node.rows("main", "SELECT a FROM t").length > 6);
  });
});

Deno.test("load suggests disabling foreign keys when rows precede their parents", async () => {
  await withScene(async ({ load }) => {
    await load("good.sql", "CREATE TABLE t (a);");
    // This is the order in which Python's iterdump writes tables.
    const script =
      'BEGIN TRANSACTION;\nCREATE TABLE c (p REFERENCES p);\nINSERT INTO "c" VALUES(1);\nCOMMIT;';
    await assert.rejects(load("python.sql", script), /:3: no such table: main\.p; .*PRAGMA foreign_keys=OFF/);
  });
});

Deno.test("load rejects scripts that are not SQLite SQL, with advice, and skips no lines", async () => {
  await withScene(async ({ node, load }) => {
    const rejected: [string, RegExp][] = [
      [".headers on\nSELECT 1;", /:1: "\.headers on" is a shell command.*remove the line/],
      ["CREATE TABLE u (a);\r\n.mode csv\r\n", /:2: "\.mode csv" is a shell command/],
      ["CREATE TABLE u (a);\n\n\0\nINSERT INTO u VALUES (1);", /:3: it contains a NUL character/],
      [
        "-- MySQL dump 10.13  Distrib 8.0\n\nSET NAMES utf8mb4;",
        /:3: near "SET".*MySQL or MariaDB dump.*--listen mysql=/,
      ],
      ["--\n-- PostgreSQL database dump\n--\nSET x = 0;", /:4: near "SET".*PostgreSQL dump.*db-to-sqlite/],
      [
        "CREATE TABLE u (a);\nVACUUM INTO 'copy.db';",
        /:2: VACUUM cannot be loaded: a script may access only one database/,
      ],
    ];
    for (const state of ["new", "with tables"]) {
      if (state !== "new") await load("good.sql", "CREATE TABLE t (a);");
      for (const [script, message] of rejected) {
        await assert.rejects(load("script.sql", script), (error: Error) => {
          assert.match(error.message, message, state);
          if (state !== "new") assert.match(error.message, /; nothing was loaded/);
          return true;
        });
      }
    }
    assert.deepEqual(node.rows("main", "SELECT name FROM sqlite_schema"), [{ name: "t" }]);
  });
});

Deno.test("load rejects scripts that access other files or are truncated", async () => {
  await withScene(async ({ node, load }) => {
    // The message omits the statement, which may be megabytes long.
    await assert.rejects(
      load("page.sql", "# A page,\nnot SQL;"),
      /page\.sql:1: unrecognized token: "#"$/,
    );
    await assert.rejects(load("attach.sql", "ATTACH 'x.db' AS x;"), /attach\.sql:1: ATTACH cannot be loaded/);
    await assert.rejects(load("open.sql", "SELECT 'x"), /it ends inside an unclosed string/);
    await assert.rejects(load("begin.sql", "BEGIN; CREATE TABLE t (a);"), /last transaction has no COMMIT/);
    await assert.rejects(
      load("latin.sql", new Uint8Array([0x2d, 0x2d, 0xe9, 0x0a])),
      /latin\.sql: it is not UTF-8 text/,
    );
    await load("good.sql", "CREATE TABLE t (a);");
    await assert.rejects(
      load("attach.sql", "\nATTACH 'x.db' AS x;"),
      /attach\.sql:2: ATTACH cannot be loaded/,
    );
    await assert.rejects(load("cut.sql", "BEGIN; DELETE FROM t;"), /no COMMIT; nothing was loaded/);
    assert.deepEqual([...node.databases.keys()], ["main"]);
  });
});

Deno.test("load does not overwrite concurrent writes without --replace", async () => {
  await withScene(async ({ node, directory, load }) => {
    makeDatabase(`${directory}/a.db`, "CREATE TABLE t (a)");
    await load("a.db", undefined);
    await load("a.db", undefined, { replace: true });
    await load("a.sql", "CREATE TABLE t (a)", { database: "other" });
    node.databases.set("blank", new DatabaseSync(":memory:"));
    await load("a.db", undefined, { database: "blank" });
    const conditions = node.requests.filter(({ method }) => method === "PUT").map(({ path }) =>
      new URL(path, node.url).searchParams.get("if_unchanged_since")
    );
    assert.deepEqual(conditions, ["0", null, "0", "13"]);
  });
});
