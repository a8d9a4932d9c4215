/** Tests `walraft dev` and the SQL warnings of `walraft deploy` against a real node. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { connect } from "../../net/client/mod.ts";
import { capturedContext } from "../support/captured_context.ts";
import { freePorts } from "../support/free_ports.ts";
import { runCommand } from "../support/run_command.ts";

const MAIN = fileURLToPath(new URL("../../main.ts", import.meta.url));
const WAIT_MS = 120_000;

/** Runs `walraft dev` in this process, with its node in a child process. */
function startDev(root: string, port: number, ...args: string[]) {
  const selfCommand = [Deno.execPath(), "run", ...PERMISSIONS, "--no-check", MAIN];
  const context = capturedContext({ selfCommand, environment: Deno.env.toObject() });
  const { output } = context;
  const addresses = [`--http=127.0.0.1:${port}`, `--raft=127.0.0.1:${port + 1}`];
  const code = runCommandLine(["dev", ...args, `--data=${root}/data`, ...addresses], context);
  return {
    output,
    code,
    /** Waits for new output that matches all patterns. */
    async expect(...patterns: RegExp[]): Promise<void> {
      const timer = setTimeout(() => assert.fail(`No ${patterns} in:\n${output.out}${output.err}`), WAIT_MS);
      await Promise.all(patterns.map((pattern) => output.printed(pattern)));
      clearTimeout(timer);
      output.out = output.err = "";
    },
    async [Symbol.asyncDispose](): Promise<void> {
      context.interrupt();
      await code;
    },
  };
}

function project() {
  const root = Deno.makeTempDirSync({ prefix: "walraft-dev-" });
  return {
    root,
    /** Saves by rename, as many editors do. */
    save(name: string, text: string): void {
      Deno.mkdirSync(dirname(`${root}/${name}`), { recursive: true });
      Deno.writeTextFileSync(`${root}/saving`, text);
      Deno.renameSync(`${root}/saving`, `${root}/${name}`);
    },
    [Symbol.dispose]: () => Deno.removeSync(root, { recursive: true }),
  };
}

const BOARD = `import { procedures } from "walraft/procedures";
import { word } from "./lib/index.ts";
export default procedures({
  greet: () => word,
  tick() { console.log("tick", word); throw new Error("late"); },
}, { timers: { tick: { every: "1s" } } });`;

Deno.test("dev follows edits, survives errors, prints procedure logs and stops cleanly", async () => {
  using files = project();
  const { root, save } = files;
  save("board.ts", BOARD);
  save("lib/index.ts", `export * from "./one.ts";`);
  save("lib/one.ts", `export const word = "one";`);
  save("migrations/1.sql", "CREATE TABLE task(title TEXT);");
  const port = freePorts(2);
  const args = [`${root}/board.ts`, `--migrations=${root}/migrations`, `--types=${root}/db.ts`];
  const db = connect(`http://127.0.0.1:${port}`).database("main");
  const greet = () => db.module("board").greet!();
  const types = () => Deno.readTextFileSync(`${root}/db.ts`);
  const first = startDev(root, port, ...args, "--cors-origin=http://localhost:5173");
  {
    await using dev = first;
    await dev.expect(/applied 1\.sql\n.*deployed board with greet, tick\nwrote .*db\.ts\nready http/);
    assert.match(types(), /title: string/);
    await dev.expect(/^board\.tick \| tick one\nboard\.tick ! .*late \(board\.ts:5\)/m);
    const headers = { origin: "http://localhost:5173" };
    const response = await fetch(`http://127.0.0.1:${port}/v1/databases`, { headers });
    await response.body?.cancel();
    assert.equal(response.headers.get("access-control-allow-origin"), headers.origin);

    save("lib/one.ts", `export const word = "one`);
    await dev.expect(/Unterminated string/);
    assert.equal(await greet(), "one");
    save("lib/index.ts", `export * from "../new/two.ts";`);
    await dev.expect(/two\.ts", which was not found/);
    save("new/two.ts", `export const word = "two";`);
    await dev.expect(/deployed board/);
    assert.equal(await greet(), "two");
    save("migrations/2.sql", "-- Not written yet\n");
    save("new/two.ts", `export const word = "three";`);
    await dev.expect(/deployed board/);
    assert.equal(await greet(), "three");

    save("migrations/2.sql", "ALTER TABLE tasks ADD done INT;");
    await dev.expect(/2\.sql: .*no such table: tasks/);
    save("migrations/2.sql", "ALTER TABLE task ADD done INT;");
    await dev.expect(/applied 2\.sql\nwrote/);
    assert.match(types(), /done: number/);
    save("migrations/2.sql", "ALTER TABLE task ADD due INT;");
    await dev.expect(/2\.sql: .*different SQL.*\n.*--reset/);
  }
  assert.equal(await first.code, 0);

  await using dev = startDev(root, port, ...args, "--reset");
  await dev.expect(/dropped\nmain: applied 1\.sql, 2\.sql\n[^]*ready/);
  assert.match(types(), /due: number/);
  save("db.ts", "export const mine = 1;");
  save("new/two.ts", `export const word = "four";`);
  await dev.expect(/Cannot overwrite/);
  assert.equal(types(), "export const mine = 1;");
});

/** Each line is a statement of a procedure, with the warning that it must cause, if any. */
const STATEMENTS: readonly (readonly [code: string, warning?: string])[] = [
  ["db.all(sql`SELECT titel FROM task WHERE id = ${x}`)", "no such column: titel"],
  ["db.all(sql`SELECT * FROM tasks WHERE id IN ${x} AND ${x} ORDER BY ${x}`)", "no such table: tasks"],
  ['db.first("SELEKT title FROM task")', 'near "SELEKT"'],
  ["db.run(sql`INSERT INTO task(id, name) VALUES (${x}, ${x})`)", "no column named name"],
  ["db.run(sql`UPDATE task SET title = ${x} WERE id = ${x}`)", 'near "WERE"'],
  ['db.run("insert into task values (?, ?, :third)", x)', "3 values"],
  ["db.all(x ? sql`SELECT 1` : sql`SELECT nope(1)`)", "no such function: nope"],
  ["db.run(sql`DELETE FROM task`)"],
  ["db.run(sql`INSERT INTO task(title) VALUES ('ran') RETURNING id`)"],
  ["db.all(sql`SELECT * FROM task WHERE ${sql`title = ${x}`} ${sql`ORDER BY id`}`)"],
  ["db.all(sql`SELECT * FROM ${sql.identifier(x)}`)"],
  ["db.all(sql`SELECT ${x} FROM task ORDER BY alias`)"],
  ["db.all(sql`SELECT alias FROM (SELECT id, ${x}, title FROM task)`)"],
  ["db.all(sql`SELECT other.name FROM task ${x}`)"],
  ["db.all(sql`SELECT * FROM task WHERE ${x} id = 1`)"],
  ["db.run(sql`INSERT INTO task(id, title) VALUES (${sql.join(x)})`)"],
  ["db.run(sql`INSERT INTO task(id, title) VALUES ${sql.join(x)}`)"],
  ["db.run(sql`UPDATE task SET ${x} WHERE id = ${x}`)"],
  ["db.all(sql`${x} SELECT * FROM recent`)"],
  ["db.all(`SELECT * FROM task_${x}`)"],
  ['db.all("SELECT * FROM task_" + x)'],
  ['db.all("SELECT * FROM sqlite_walraft_jobs")'],
  ["db.all(sql`CALL jobs.count()`)"],
  ['x.run("update the docs")'],
  ["x.run(x.tag`query { tasks }`)"],
];

Deno.test("deploy warns about static SQL that does not prepare, and runs none of it", async () => {
  using files = project();
  const { root, save } = files;
  const port = freePorts(2);
  const url = `http://127.0.0.1:${port}`;
  await using dev = startDev(root, port);
  await dev.expect(/^ready/m);
  const db = connect(url).database("main");
  await db.batch(["CREATE TABLE task(id INTEGER PRIMARY KEY, title)", "INSERT INTO task VALUES (1, 'kept')"]);
  const deploy = async (lines: readonly string[]): Promise<string[]> => {
    const head =
      `import { procedures, sql } from "walraft/procedures"; export default procedures({ p(db, x) {`;
    save("m.ts", `${head}\n${lines.join(";\n")} } });`);
    const { code, err } = await runCommand("deploy", "--url", url, `${root}/m.ts`, "--database=main");
    assert.equal(code, 0, err);
    return err.split("\n").filter((line) => line.includes("warning:"));
  };
  const warnings = await deploy(STATEMENTS.map(([code]) => code));
  const expected = STATEMENTS.flatMap(([, text], at) =>
    text ? [`^${root}/m.ts:${at + 2}: warning: .*${text}`] : []
  );
  assert.equal(warnings.length, expected.length, warnings.join("\n"));
  expected.forEach((pattern, at) => assert.match(warnings[at]!, new RegExp(pattern)));
  assert.deepEqual((await db.query("SELECT title FROM task")).rows, [{ title: "kept" }]);
  assert.deepEqual(await deploy(['db.run("CREATE TABLE later(a)")', 'db.all("SELECT a FROM later")']), []);
});
