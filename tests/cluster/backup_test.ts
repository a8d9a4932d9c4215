import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { selfCommand } from "../../net/cli/self_command.ts";
import { type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

const PAGE = new URL("../../docs/backup.md", import.meta.url);

/** Returns the documented backup command and the restore commands that follow it. */
async function documentedCommands(): Promise<[string, string]> {
  const page = await Deno.readTextFile(PAGE);
  const [, backup = "", restore = ""] =
    /^```sh\n(walraft backup .*\n)((?:walraft restore .*\n)+)```$/m.exec(page) ?? [];
  strictEqual(restore.trimEnd().split("\n").length, 2, page);
  return [backup, restore];
}

/** A shell in a temporary directory, with `walraft` on its PATH. */
class Shell {
  readonly directory = Deno.makeTempDirSync({ prefix: "walraft-test-" });

  constructor() {
    const command = selfCommand({}, Deno.execPath(), PRESENT_PROGRAM).map((word) => `'${word}'`);
    Deno.writeTextFileSync(`${this.directory}/walraft`, `#!/bin/sh\nexec ${command.join(" ")} "$@"\n`, {
      mode: 0o755,
    });
  }

  /** @param url the node address, passed to all commands as WALRAFT_URL */
  async run(commands: string, url: string): Promise<{ code: number; printed: string }> {
    const { code, stdout, stderr } = await new Deno.Command("sh", {
      args: ["-ec", commands],
      cwd: this.directory,
      env: { PATH: `${this.directory}:${Deno.env.get("PATH")}`, WALRAFT_URL: url },
    }).output();
    return { code, printed: new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr) };
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.directory, { recursive: true });
  }
}

/** Returns the contents of each database. */
async function contentsOf(node: NodeProcess): Promise<unknown[]> {
  const queries = {
    main: "SELECT id, text, hex(data) FROM note ORDER BY id",
    shop: "SELECT name, pieces FROM part_by_name",
    empty: "SELECT count(*) FROM sqlite_schema",
  };
  return await Promise.all(
    Object.entries(queries).map(async ([database, sql]) => {
      const { status, body } = await node.request("POST", `/v1/databases/${database}/query`, { sql });
      strictEqual(status, 200, JSON.stringify(body));
      return body.rows;
    }),
  );
}

/** Creates two databases with rows and one empty database. */
async function fill(node: NodeProcess): Promise<void> {
  const write = async (database: string, ...statements: string[]) => {
    const body = { statements: statements.map((sql) => ({ sql })) };
    // Use an idempotency key, so that the backup includes the table of idempotency keys.
    const headers = { "idempotency-key": "filled" };
    const response = await node.request("POST", `/v1/databases/${database}/batch`, body, headers);
    strictEqual(response.status, 200, JSON.stringify(response.body));
  };
  await write(
    "main",
    "CREATE TABLE note (id INTEGER PRIMARY KEY, text TEXT, data BLOB)",
    `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 2000)
     INSERT INTO note SELECT i, 'note ' || i, randomblob(100) FROM n`,
  );
  await write(
    "shop",
    "CREATE TABLE part (name TEXT PRIMARY KEY, pieces INTEGER) WITHOUT ROWID",
    "CREATE VIEW part_by_name AS SELECT * FROM part ORDER BY name",
    "INSERT INTO part VALUES ('screw', 9007199254740993), ('nut', -1)",
  );
  strictEqual((await node.request("POST", "/v1/databases", { name: "empty" })).status, 201);
}

Deno.test("the documented backup commands restore a lost cluster into a new one", async () => {
  const [beforeLoss, afterLoss] = await documentedCommands();
  using shell = new Shell();
  let saved: unknown[];
  {
    await using cluster = await ProcessCluster.start(3);
    const [first, second, third] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await fill(first);
    saved = await contentsOf(third);
    const { code, printed } = await shell.run(beforeLoss, first.url);
    strictEqual(code, 0, printed);

    await Promise.all([first.kill(), second.kill()]);
    const last = await shell.run("walraft backup --all last --level stale", third.url);
    strictEqual(last.code, 0, last.printed);
    match(last.printed, /^empty: .*\nmain: .*\nshop: saved as last\/shop\.db, 16\.0 KiB\n$/);
  }
  await using cluster = await ProcessCluster.start(1);
  const [node] = cluster.nodes as [NodeProcess];
  const { code, printed } = await shell.run(afterLoss, node.url);
  strictEqual(code, 0, printed);
  deepStrictEqual(await contentsOf(node), saved);
});
