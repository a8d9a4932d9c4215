import { deepEqual, equal, match } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { runCommand } from "../../../tests/support/run_command.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";
import { runCommandLine } from "../command_line.ts";

async function withTenants(): Promise<SqliteNode> {
  const node = new SqliteNode();
  for (const [name, values] of [["org-b", "(2), (3)"], ["org-a", "(1)"], ["other", "(9)"]] as const) {
    await connect(node.url).database(name).batch(["CREATE TABLE t (a)", `INSERT INTO t VALUES ${values}`]);
  }
  return node;
}

const query = (node: SqliteNode, sql: string, ...words: string[]) =>
  runCommand("shell", "--url", node.url, "--databases", "org-*", "-c", sql, ...words);

Deno.test("shell --databases prints one result, and names the databases that fail", async () => {
  await using node = await withTenants();
  const csv = await query(node, "SELECT a FROM t;", "--mode", "csv");
  deepEqual([csv.code, csv.out.split(/\r?\n/)], [0, ["database,a", "org-a,1", "org-b,2", "org-b,3", ""]]);
  const json = await query(node, "SELECT max(a) AS a FROM t", "--mode", "json");
  deepEqual(JSON.parse(json.out), [{ database: "org-a", a: 1 }, { database: "org-b", a: 3 }]);
  equal((await query(node, "SELECT a FROM t WHERE false", "--mode", "json")).out, "[]\n");
  await connect(node.url).database("org-c").execute("CREATE TABLE u (a)");
  const { code, out, err } = await query(node, "SELECT count(*) AS n FROM t");
  equal(code, 1);
  match(out, /^database +n\n[^a-z]*org-a +1\norg-b +2\n$/);
  match(err, /^org-c: .*no such table.*\ndatabases: 2 read( at index \d+)?, 1 failed \(org-c\)\n$/);
});

Deno.test("shell --databases rejects ambiguous input, and ignores WALRAFT_DATABASES", async () => {
  await using node = await withTenants();
  match((await query(node, "SELECT 1 AS Database")).err, /rename it with AS/);
  for (const words of [["other"], ["--database", "other"], ["-c", "SELECT 2"], ["--dry-run"]]) {
    equal((await query(node, "SELECT 1", ...words)).code, 2, words.join(" "));
  }
  const context = capturedContext({ environment: { WALRAFT_DATABASES: "org-*" } });
  await runCommandLine(
    ["shell", "other", "--url", node.url, "--mode", "list", "-c", "SELECT a FROM t"],
    context,
  );
  equal(context.output.out, "a\n9\n");
});

Deno.test("shell --databases shows a progress bar on a terminal", async () => {
  await using node = await withTenants();
  const context = capturedContext({ columns: 80 });
  await runCommandLine(["shell", "--url", node.url, "--databases", "org-*", "-c", "SELECT 1"], context);
  match(context.output.err, /^\rquerying \[#+\.+\] +50 % +1 of 2 .*\r +\rdatabases: 2 read/s);
});
