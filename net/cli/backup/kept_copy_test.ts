/** `load` and `restore` with --replace, from sources that have no tables. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { NodeError } from "../../../core/base/errors.ts";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { runRestore } from "./copy_databases.ts";
import { runLoad } from "../load/load_file.ts";

interface Scene extends Pick<ClientCluster, "client" | "cluster"> {
  readonly directory: string;
  /** Replaces `main` with the result of the SQL, as a script or a SQLite file. Returns standard error. */
  replace(how: "script" | "load" | "restore", sql: string, keepCopy?: boolean): Promise<string>;
  tablesOf(database: string): Promise<string>;
}

const TABLES = "SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'";

async function withScene(run: (scene: Scene) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  await ClientCluster.with(1, "CREATE TABLE book (title)", ({ client, cluster }) =>
    run({
      client,
      cluster,
      directory,
      async replace(how, sql, keepCopy = true) {
        const file = `${directory}/${crypto.randomUUID()}`;
        const context = { ...capturedContext(), client };
        const options = { database: "main", replace: true, keepCopy, timeoutMs: 600_000 };
        if (how === "script") await Deno.writeTextFile(file, sql);
        else {
          const db = new DatabaseSync(file);
          db.exec(sql);
          db.close();
        }
        if (how === "restore") await runRestore({ ...options, path: file }, context);
        else await runLoad({ ...options, file, urls: [], token: undefined, batchStatements: 100 }, context);
        return context.output.err;
      },
      tablesOf: async (name) =>
        (await client.database(name).query(TABLES, [], { rows: "arrays" })).rows
          .join(),
    }));
}

function forbidCopies(cluster: Scene["cluster"]): void {
  const node = cluster.node(1);
  const restore = node.restore.bind(node);
  node.restore = (...given) =>
    typeof given[3] === "object"
      ? Promise.reject(new NodeError("forbidden", "Cannot keep it"))
      : restore(...given);
}

const DUMP = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n";

Deno.test("a dump that ends in ROLLBACK changes nothing", () =>
  withScene(async ({ client, replace, tablesOf }) => {
    const rest = "CREATE TABLE t (a);\nROLLBACK; -- due to errors\n";
    for (const start of [DUMP, "BEGIN;", `CREATE TABLE first (a);\n${DUMP}`]) {
      await assert.rejects(replace("script", start + rest), /ends in ROLLBACK.*nothing was replaced/);
      assert.equal(await tablesOf("main"), "book");
    }
    await client.database("main").execute("DROP TABLE book");
    await assert.rejects(replace("script", DUMP + rest), /ends in ROLLBACK.*nothing was loaded/);
    assert.equal(await replace("script", `CREATE TABLE kept (a); BEGIN; ${rest}`), "");
    assert.equal(await tablesOf("main"), "kept");
  }));

Deno.test("a source without tables leaves a copy, which the warning names", () =>
  withScene(async ({ client, replace, tablesOf }) => {
    const sources = [
      ["script", `${DUMP}COMMIT;`],
      ["load", "CREATE VIEW v AS SELECT 1"],
      ["restore", "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE t"],
    ] as const;
    for (const [how, sql] of sources) {
      const [, copy = ""] = /^Warning: .* kept as database (\S+)\. /.exec(await replace(how, sql)) ?? [];
      assert.equal(await tablesOf(copy), "book");
      assert.doesNotMatch(await tablesOf("main"), /book/);
      await client.database("main").rollback({ to: copy, keepAs: copy });
    }
    assert.equal(await replace("restore", "CREATE VIEW v AS SELECT 1; CREATE TABLE t (a)"), "");
    assert.equal((await client.databases()).length, 1 + sources.length);
  }));

Deno.test("the copy is a local file if the cluster permits no rollback", () =>
  withScene(async ({ client, cluster, directory, replace, tablesOf }) => {
    forbidCopies(cluster);
    using cleanup = new DisposableStack();
    cleanup.adopt(Deno.cwd(), Deno.chdir);
    Deno.chdir(directory);
    const [, file = ""] = /kept in the file (\S+)\. /.exec(await replace("script", `${DUMP}COMMIT;`)) ?? [];
    const copy = cleanup.adopt(new DatabaseSync(file), (db) => db.close());
    assert.equal(copy.prepare("SELECT name FROM sqlite_schema").get()?.name, "book");
    assert.equal(await tablesOf("main"), "");
    assert.equal((await client.databases()).length, 1);
  }));

Deno.test("the copy is in the temporary directory if the current one is not writable, or is omitted", () =>
  withScene(async ({ client, cluster, directory, replace, tablesOf }) => {
    forbidCopies(cluster);
    using cleanup = new DisposableStack();
    cleanup.adopt(Deno.cwd(), Deno.chdir);
    // Unlike a read-only directory, a removed one is not writable for root either.
    Deno.mkdirSync(`${directory}/removed`);
    Deno.chdir(`${directory}/removed`);
    Deno.removeSync(`${directory}/removed`);
    const [, file = ""] =
      /kept in the file (\/.+\.db)\. /.exec(await replace("load", "PRAGMA user_version = 1")) ?? [];
    Deno.removeSync(file);
    assert.equal(await tablesOf("main"), "");

    await client.database("main").execute("CREATE TABLE t (a)");
    const { open } = Deno;
    cleanup.defer(() => void (Deno.open = open));
    Deno.open = (path, options) =>
      options?.createNew ? Promise.reject(new Error("full")) : open(path, options);
    await assert.rejects(
      replace("load", "PRAGMA user_version = 1"),
      /no copy can be kept .*full.*--keep-copy/,
    );
    assert.equal(await tablesOf("main"), "t");
  }));

Deno.test("--keep-copy=false leaves no copy", () =>
  withScene(async ({ client, replace, tablesOf }) => {
    for (const how of ["script", "restore"] as const) {
      await client.database("main").execute("CREATE TABLE t (a)");
      assert.equal(await replace(how, "PRAGMA user_version = 1", false), "");
      assert.deepEqual([await tablesOf("main"), (await client.databases()).length], ["", 1]);
    }
  }));
