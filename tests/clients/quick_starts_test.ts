/** Runs the Go examples of `docs/libsql.md`, and Python's `libsql` package, against a node that requires a token. */
import { equal, rejects } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { hasProgram, installPython, run } from "./foreign_programs.ts";

const ADMIN_TOKEN = "admin-token-for-the-quick-start-tests";

/** The Python guide mentions the `libsql` packages without an example. */
const PYTHON_CONNECT = (port: number): string => `
import os, libsql
db = libsql.connect("http://127.0.0.1:${port}/v1/databases/python/", auth_token=os.environ["DATABASE_TOKEN"], isolation_level=None)
`;

const PYTHON_DIFFERENCES = `
db.executescript("DELETE FROM missing")
assert db.execute("SELECT ?", (2**53 + 1,)).fetchall() == [(2**53,)]
`;

const PYTHON_REBUILD = `
db.execute("CREATE TABLE parent (id INTEGER PRIMARY KEY)")
db.execute("CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE)")
db.execute("INSERT INTO parent VALUES (1)")
db.execute("INSERT INTO child VALUES (1)")
for sql in ["PRAGMA foreign_keys = OFF", "DROP TABLE parent"]:
    try:
        db.execute(sql)
    except ValueError as error:
        print("one transaction or batch" in str(error))
print(db.execute("SELECT * FROM child").fetchall())
`;

/** Drops a referenced table through the pool, which resets the session between calls, and then on one connection. */
const GO_REBUILD = `package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"
)

type session interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}

func dropParent(db *sql.DB, on session) {
	ctx := context.Background()
	on.ExecContext(ctx, "PRAGMA foreign_keys = OFF")
	_, err := on.ExecContext(ctx, "DROP TABLE parent")
	on.ExecContext(ctx, "PRAGMA foreign_keys = ON")
	var children int
	db.QueryRow("SELECT count(*) FROM child").Scan(&children)
	fmt.Println(children, err == nil)
}

func init() {
	db, _ := open()
	db.Exec("CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1)")
	db.Exec("CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE); INSERT INTO child VALUES (1)")
	dropParent(db, db)
	conn, _ := db.Conn(context.Background())
	dropParent(db, conn)
	os.Exit(0)
}
`;

interface QuickStart {
  readonly blocks: readonly string[];
  readonly runWithToken: (...command: string[]) => Promise<string>;
}

/** Reads a language's code blocks, and points them to a database that is named after the language. */
async function readQuickStart(cluster: ProcessCluster, language: string): Promise<QuickStart> {
  const node = cluster.nodes[0]!;
  const page = await Deno.readTextFile(new URL("../../docs/libsql.md", import.meta.url));
  const blocks = [...page.matchAll(/^```(\w+)\n(.*?)^```/gms)]
    .filter(([, name]) => name === language)
    .map(([, , code]) => code!.replace(":4001/", `:${node.httpPort}/`).replace("/bank/", `/${language}/`));
  const grants = [{ database: language, right: "schema" }];
  const { body: { token } } = await node.request("POST", "/v1/tokens", { grants });
  return {
    blocks,
    runWithToken: (...command) => run("sh", "-c", `DATABASE_TOKEN=${token} exec "$@"`, "sh", ...command),
  };
}

async function testPython(test: Deno.TestContext, cluster: ProcessCluster): Promise<void> {
  const { runWithToken } = await readQuickStart(cluster, "python");
  // The other libSQL tests install the same packages, so they share this environment.
  const python = await installPython("libsql-client==0.3.1", "libsql==0.1.11");
  if (python === undefined) return;
  const start = PYTHON_CONNECT(cluster.nodes[0]!.httpPort);
  await test.step("Python's libsql package has the documented limitations", async () => {
    await runWithToken(python, "-c", start + PYTHON_DIFFERENCES);
  });
  await test.step("Python's separate foreign key PRAGMA is rejected", async () => {
    equal(await runWithToken(python, "-c", start + PYTHON_REBUILD), "True\nTrue\n[(1,)]\n");
  });
}

async function testGo(cluster: ProcessCluster): Promise<void> {
  const { blocks, runWithToken } = await readQuickStart(cluster, "go");
  const { directory } = cluster;
  for (const name of ["go.mod", "go.sum"]) {
    await Deno.copyFile(new URL(`restarts/${name}`, import.meta.url), `${directory}/${name}`);
  }
  await Deno.writeTextFile(`${directory}/main.go`, blocks.join("\n"));
  const program = `${directory}/bank`;
  await run("go", "build", "-C", directory, "-o", program, "main.go");
  equal(await runWithToken(program), "30\n");
  equal(await runWithToken(program), "30\n", "the second run must skip the transfer");

  const statements = ["DELETE FROM transfer", "UPDATE account SET balance = 0"];
  await cluster.nodes[0]!.request("POST", "/v1/databases/go/batch", { statements });
  await rejects(runWithToken(program), /constraint failed/);

  await Deno.writeTextFile(`${directory}/rebuild.go`, GO_REBUILD);
  await run("go", "build", "-C", directory, "-o", program, "main.go", "rebuild.go");
  equal(await runWithToken(program), "1 false\n1 true\n");
}

Deno.test("the quick starts print the documented results", async (test) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--token", ADMIN_TOKEN]);
  await testPython(test, cluster);
  await test.step({ name: "Go", ignore: !await hasProgram("go", "golang"), fn: () => testGo(cluster) });
});
