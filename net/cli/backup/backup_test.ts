import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { foldCaseBelow } from "../../../tests/support/case_folding_directory.ts";
import { answer } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { options } from "../../../tests/support/parsed_line.ts";
import { runCommandLine } from "../command_line.ts";
import { BACKUP } from "./backup.ts";

interface Printed {
  readonly code: number;
  readonly out: string;
  readonly err: string;
  readonly bytes: Uint8Array;
}

interface Scene {
  readonly node: SqliteNode;
  readonly directory: string;
  /** Runs a command line, replacing `URL` with the node's URL and `DIR` with the directory. */
  run(line: string, columns?: number): Promise<Printed>;
  /** Lists the files in the directory or in one of its subdirectories. */
  files(below?: string): string[];
}

/** Runs `work` against a node with the databases `main` and `stock`. */
async function withScene(work: (scene: Scene) => Promise<void>): Promise<void> {
  await using node = new SqliteNode();
  const directory = await Deno.makeTempDir();
  for (const name of ["main", "stock"]) {
    const db = new DatabaseSync(":memory:");
    db.exec(`CREATE TABLE t (a); INSERT INTO t VALUES ('${name}')`);
    node.databases.set(name, db);
  }
  try {
    await work({
      node,
      directory,
      run: async (line, columns) => {
        const context = capturedContext(columns === undefined ? {} : { columns });
        const words = `${line.replaceAll("DIR", directory)} --url ${node.url}`.split(" ");
        const code = await runCommandLine(words, context);
        const [out, err] = [context.output.out, context.output.err].map((text) =>
          text.replaceAll(directory, "DIR")
        );
        const bytes = await new Blob(context.output.bytes as BlobPart[]).bytes();
        return { code, out: out as string, err: err as string, bytes };
      },
      files: (below = "") => [...Deno.readDirSync(`${directory}/${below}`)].map(({ name }) => name).sort(),
    });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

function valueIn(path: string): unknown {
  using db = new DatabaseSync(path);
  return db.prepare("SELECT a FROM t").get()?.a;
}

Deno.test("backup saves one or all databases and overwrites only with --replace", async () => {
  await withScene(async ({ node, directory, run, files }) => {
    assert.equal((await run("backup main DIR/a.db")).out, "main: saved as DIR/a.db, 8.0 KiB\n");
    assert.equal(
      (Deno.statSync(`${directory}/a.db`).mode ?? 0) & 0o077,
      0,
      "only the owner can read the file",
    );
    node.databases.get("main")?.exec("UPDATE t SET a = 'new'");
    const rejected = await run("backup main DIR/a.db");
    assert.deepEqual([rejected.code, rejected.out], [1, ""]);
    assert.equal(
      rejected.err,
      "walraft backup: Cannot write DIR/a.db: it already exists; use --replace to overwrite it\n",
    );
    assert.equal(valueIn(`${directory}/a.db`), "main");
    Deno.chmodSync(`${directory}/a.db`, 0o640);
    assert.equal((await run("backup --replace main DIR/a.db")).code, 0);
    assert.equal(valueIn(`${directory}/a.db`), "new");
    assert.equal(
      (Deno.statSync(`${directory}/a.db`).mode ?? 0) & 0o777,
      0o640,
      "the replaced file's mode is kept",
    );
    assert.equal((await run("backup --all DIR/of/today")).code, 0);
    assert.deepEqual(files("of/today"), ["_walraft.origin", "main.db", "stock.db"]);
    assert.match((await run("backup nope DIR/b.db")).err, /Database nope does not exist/);
    assert.deepEqual(files(), ["a.db", "of"]);
  });
});

Deno.test("backup - writes the database and nothing else to standard output", async () => {
  await withScene(async ({ node, directory, run, files }) => {
    for (const name of ["-", "/dev/stdout", "/dev/fd/1"]) {
      const { code, out, err, bytes } = await run(`backup main ${name}`);
      assert.deepEqual([code, out, err], [0, "", "main: saved as standard output, 8.0 KiB\n"]);
      await Deno.writeFile(`${directory}/copy.db`, bytes);
      assert.equal(valueIn(`${directory}/copy.db`), "main");
    }
    assert.match((await run("backup main -", 80)).err, /Cannot write standard output: it is a terminal/);
    assert.equal((await run("backup --all -")).code, 2);
    const whole = node.script;
    node.script = (request, self) =>
      request.path.includes("/backup") ? new Response(new Uint8Array(9)) : whole(request, self);
    assert.deepEqual((await run("backup main -")).code, 1);
    assert.deepEqual(files(), ["copy.db"]);
  });
});

Deno.test("backup follows symlinks, and rejects non-files and paths with a leftover WAL", async () => {
  await withScene(async ({ node, directory, run, files }) => {
    await run("backup stock DIR/a.db");
    await Deno.symlink("a.db", `${directory}/link.db`);
    assert.equal((await run("backup main DIR/link.db")).code, 1);
    assert.equal((await run("backup main DIR/link.db --replace")).code, 0);
    assert.equal(valueIn(`${directory}/a.db`), "main");
    assert.ok(Deno.lstatSync(`${directory}/link.db`).isSymlink);

    // If another program left a WAL at this path, SQLite would apply it to the new backup file.
    const program = new DatabaseSync(`${directory}/b.db`);
    program.exec("PRAGMA journal_mode = WAL; CREATE TABLE t (a); INSERT INTO t VALUES ('old')");
    const rejection = /changes are still in DIR\/b\.db-wal/;
    assert.match((await run("backup main DIR/b.db --replace")).err, rejection);
    await Deno.copyFile(`${directory}/b.db-wal`, `${directory}/c.db-wal`);
    program.close();
    assert.match(
      (await run("backup main DIR/c.db")).err,
      /c\.db-wal is left over from another database.*remove it/,
    );
    assert.equal((await run("backup main DIR/b.db --replace")).code, 0);

    await new Deno.Command("mkfifo", { args: [`${directory}/pipe`] }).output();
    await Deno.mkdir(`${directory}/folder`);
    await Deno.symlink("nowhere", `${directory}/lost`);
    node.requests.length = 0;
    for (const name of ["pipe", "folder", "lost"]) {
      assert.equal((await run(`backup main DIR/${name} --replace`)).code, 1, name);
    }
    assert.equal(node.requests.filter(({ path }) => path.includes("/backup")).length, 0);
    assert.deepEqual(files(), ["a.db", "b.db", "c.db-wal", "folder", "link.db", "lost", "pipe"]);
  });
});

Deno.test("backup --as-of saves an earlier state of one or all databases", async () => {
  await withScene(async ({ node, run }) => {
    const time = "2026-11-21T10:00:00+01:00";
    assert.equal(
      (await run(`backup main DIR/a.db --as-of ${time}`)).out,
      `main: saved as of ${time} as DIR/a.db, 8.0 KiB\n`,
    );
    await run("backup --all DIR --as-of 12 --level stale");
    const asked = node.requests.filter(({ path }) => path.includes("/backup"))
      .map(({ path }) => new URL(path, node.url).searchParams)
      .map((query) => [query.get("as_of"), query.get("level")]);
    assert.deepEqual(asked, [[time, null], ["12", "stale"], ["12", "stale"]]);
    const { code, err } = await run("backup main DIR/b.db --as-of yesterday");
    assert.deepEqual([code, /"yesterday" for --as-of: specify a log index/.test(err)], [2, true]);
  });
});

Deno.test("backup continues after a failure, reports it, and leaves no partial file", async () => {
  await withScene(async ({ node, directory, run, files }) => {
    await run("backup --all DIR");
    const before = await Deno.readFile(`${directory}/main.db`);
    const whole = node.script;
    // The first response lacks a page, as if a proxy had truncated it. The second response is not a database
    // at all.
    for (const wrong of [before.subarray(0, 4_096), new TextEncoder().encode("<html>".repeat(99))]) {
      node.script = (request, self) =>
        request.path.includes("/main/backup") ? new Response(wrong) : whole(request, self);
      const { code, out, err } = await run("backup --all DIR --replace");
      assert.deepEqual([code, out], [1, "stock: saved as DIR/stock.db, 8.0 KiB\n"]);
      assert.match(
        err,
        /^main: Cannot write DIR\/main\.db: it .*(is truncated: .*|not a SQLite database)\nwalraft backup: 1 of 2 databases failed: main\n$/,
      );
      assert.deepEqual(files(), ["_walraft.origin", "main.db", "stock.db"]);
      assert.deepEqual(await Deno.readFile(`${directory}/main.db`), before);
    }
  });
});

Deno.test("backup rejects unsafe database names and fails if there is nothing to save", async () => {
  await withScene(async ({ node, run, files }) => {
    const whole = node.script;
    const databases = ["../up", "/up", "stock"].map((name) => ({ name }));
    node.script = (request, self) =>
      request.path === "/v1/databases" ? answer({ databases }) : whole(request, self);
    const { code, err } = await run("backup --all DIR/in");
    assert.equal(code, 1);
    assert.match(
      err,
      /^\.\.\/up: Invalid database name\n.*2 of 3 databases failed: \.\.\/up, \/up\n$/s,
    );
    assert.deepEqual([files(), files("in")], [["in"], ["_walraft.origin", "stock.db"]]);
    node.script = (request, self) =>
      request.path === "/v1/databases" ? answer({ databases: [] }) : whole(request, self);
    assert.match(
      (await run("backup --all DIR/in")).err,
      /Nothing to back up: the cluster has no databases/,
    );
  });
});

Deno.test("restore overwrites a database only with --replace and reports what it replaced", async () => {
  await withScene(async ({ node, run }) => {
    await run("backup --all DIR");
    node.databases.get("main")?.exec("UPDATE t SET a = 'new'");
    const value = () => node.rows("main", "SELECT a FROM t");
    const rejected = await run("restore main DIR/main.db");
    assert.deepEqual([rejected.code, rejected.out], [1, ""]);
    assert.equal(
      rejected.err,
      "walraft restore: Cannot restore main: it already exists (12.0 KiB); use --replace to overwrite it with DIR/main.db\n",
    );
    assert.deepEqual(value(), [{ a: "new" }]);
    const replaced = await run("restore main DIR/main.db --replace");
    assert.match(replaced.out, /^main: restored from DIR\/main\.db, 2 pages, .*; it replaced 12\.0 KiB\n$/);
    assert.deepEqual(value(), [{ a: "main" }]);

    node.databases.delete("stock");
    const { code, out, err } = await run("restore --all DIR");
    assert.equal(code, 1);
    assert.match(out, /^stock: restored from DIR\/stock\.db, 2 pages, 8\.0 KiB, index \d+\n$/);
    assert.match(
      err,
      /^main: Cannot restore main: it already exists.*\nwalraft restore: 1 of 2 databases failed: main\n$/,
    );
  });
});

Deno.test("the tables of locks do not keep a restore from replacing the settings", async () => {
  await withScene(async ({ node, run }) => {
    await run("backup main DIR/main.db");
    await run("restore _walraft DIR/main.db");
    for (const [name, code] of [["_walraft", 0], ["main", 1]] as const) {
      node.databases.get(name)!.exec(
        "DROP TABLE t; CREATE TABLE named_locks_1 (a); CREATE TABLE read_locks_1 (a); CREATE TABLE foreign_key_switches_1 (a)",
      );
      assert.equal((await run(`restore ${name} DIR/main.db`)).code, code, name);
    }
    assert.equal((await run("restore _walraft DIR/main.db")).code, 1);
  });
});

Deno.test("restore uploads only SQLite databases", async () => {
  await withScene(async ({ node, directory, run }) => {
    await Deno.mkdir(`${directory}/none`);
    await Deno.writeTextFile(`${directory}/dump.sql`, "CREATE TABLE t (a);".repeat(9));
    assert.match(
      (await run("restore main DIR/dump.sql --replace")).err,
      /dump\.sql: it is not a SQLite database/,
    );
    assert.match((await run("restore main DIR/none --replace")).err, /none: it is not a file/);
    assert.match(
      (await run("restore --all DIR/none")).err,
      /Nothing to restore: DIR\/none has no NAME\.db files/,
    );
    assert.equal(node.requests.length, 0);
  });
});

Deno.test("backup and restore require a database and a file, or --all", async () => {
  await withScene(async ({ run }) => {
    for (
      const line of ["backup", "backup main", "restore main --all DIR", "restore main a b"]
    ) {
      assert.equal((await run(line)).code, 2, line);
    }
  });
});

Deno.test("the crontab line in the backup help parses", async () => {
  await withScene(async ({ run }) => {
    const { out } = await run("backup --help");
    const [, line = ""] = /^ +15 3 \* \* \* +\S+walraft (.*) >\/dev\/null$/m.exec(out) ?? [];
    // Cron treats an unescaped % as a newline.
    const { database, path } = options(BACKUP, line.replace("$(date +\\%F)", "2026-12-18"));
    assert.deepEqual([database, path], [undefined, "/var/backups/walraft/2026-12-18"]);
  });
});

Deno.test("backup --all and restore --all keep names that differ only in case on a case-insensitive file system", async () => {
  await withScene(async ({ node, directory, run, files }) => {
    using _ = foldCaseBelow(directory);
    const db = new DatabaseSync(":memory:");
    db.exec("CREATE TABLE t (a); INSERT INTO t VALUES ('Main')");
    node.databases.set("Main", db);
    for (const line of ["backup --all DIR/all", "backup --all DIR/all --replace"]) {
      assert.equal((await run(line)).code, 0);
      assert.deepEqual(files("all"), ["Main~case-1.db", "_walraft.origin", "main.db", "stock.db"]);
    }
    for (const each of node.databases.values()) each.exec("UPDATE t SET a = 'changed'");
    assert.equal((await run("restore --all DIR/all --replace")).code, 0);
    for (const name of ["Main", "main"]) {
      assert.equal(node.databases.get(name)?.prepare("SELECT a FROM t").get()?.a, name);
    }

    Deno.copyFileSync(`${directory}/all/main.db`, `${directory}/all/main~case-0.db`);
    const ambiguous = await run("restore --all DIR/all --replace");
    assert.match(ambiguous.err, /main\.db and main~case-0\.db .* remove one/);
  });
});
