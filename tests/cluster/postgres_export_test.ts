/** Runs the manual's recipe for moving rows to PostgreSQL, with a real server. */
import { equal } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { selfCommand } from "../../net/cli/self_command.ts";
import { temporaryDirectory } from "../archive/restore_command.ts";
import { isMissing } from "../support/installed_program.ts";
import { manualSection } from "../support/manual_section.ts";
import { PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

const ROWS = `CREATE TABLE attachment AS
  SELECT column1 AS id, column2 AS name, column3 AS data FROM (VALUES
    (1, 'a,"b"' || char(10) || 'é', x'00ff5c'), (2, '', x''), (3, NULL, NULL), (9007199254740993, 'large', randomblob(300000))
  )`;

/** Starts a server whose socket is in `directory`. */
function startPostgres(directory: string): Disposable {
  // PostgreSQL does not run as root.
  const asUser = Deno.uid() === 0 ? ["setpriv", "--reuid=nobody"] : [];
  if (asUser.length > 0) execFileSync("chown", ["nobody", directory]);
  const run = (...command: string[]) => execFileSync("env", ["-C", directory, ...asUser, ...command]);
  run(
    "initdb",
    "--no-sync",
    "-D",
    "data",
    "-U",
    "postgres",
    "--auth=trust",
    "--encoding=UTF8",
    "--no-locale",
  );
  run("pg_ctl", "start", "-D", "data", "-l", "log", "-o", `-h '' -k '${directory}'`);
  return { [Symbol.dispose]: () => void run("pg_ctl", "stop", "-D", "data", "-m", "immediate") };
}

Deno.test({
  name: "the recipe for PostgreSQL keeps blobs, empty values and NULL",
  ignore: await isMissing("initdb", { command: ".ci/install DIRECTORY", version: /PostgreSQL/ }),
  async fn() {
    const section = manualSection("import-export.md", "Exporting data");
    const recipe = /^### Exporting to PostgreSQL$.*?^```sh\n(.*?)^```/ms.exec(section)![1]!;
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
    const node = await cluster.leader();
    const send = (route: string, sql: string) => node.request("POST", `/v1/databases/shop/${route}`, { sql });
    equal((await send("execute", ROWS)).status, 200);
    using directory = temporaryDirectory();
    using _server = startPostgres(directory.path);
    const walraft = selfCommand({}, Deno.execPath(), PRESENT_PROGRAM).map((word) => `'${word}'`).join(" ");
    const shell = (commands: string): string =>
      execFileSync("sh", ["-ec", `walraft() { ${walraft} "$@"; }\n${commands}`], {
        cwd: directory.path,
        env: { ...Deno.env.toObject(), WALRAFT_URL: node.url, PGHOST: directory.path, PGUSER: "postgres" },
        encoding: "utf8",
      });

    shell(recipe);

    const copied = shell(
      `psql -At -P null=NULL -c "SELECT id, name, upper(encode(data, 'hex')) FROM attachment ORDER BY id"`,
    );
    const [[large]] =
      (await send("query", "SELECT hex(data) FROM attachment WHERE name = 'large'")).body.rows;
    equal(copied, `1|a,"b"\né|00FF5C\n2||\n3|NULL|NULL\n9007199254740993|large|${large}\n`);
  },
});
