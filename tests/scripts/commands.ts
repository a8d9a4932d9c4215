/** Runs a script through the commands, the console and the client. */
import { messageOf } from "../../core/base/thrown.ts";
import { capturedContext } from "../support/captured_context.ts";
import type { StatementResult } from "./reference.ts";
import { outputIn, type Script, statementsIn, textOf, toShellInput } from "./script.ts";
import type { ScriptTarget } from "./script_target.ts";
import { LIST_TABLES, ROWS, SCHEMA } from "./tables.ts";
import type { ScriptResult } from "./verdict.ts";

async function command(
  node: ScriptTarget,
  words: readonly string[],
  input: string,
): Promise<StatementResult> {
  const context = capturedContext({ input });
  const code = await node.modules.runCommandLine([...words, "--url", node.url], context);
  return { error: code === 0 ? undefined : context.output.err, output: outputIn(context.output.out) };
}

function errorOf(work: Promise<unknown>): Promise<string | undefined> {
  return work.then(() => undefined, messageOf);
}

export async function shell(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const { lines, files, targets } = toShellInput(script, node.directory);
  for (const [path, nested] of files) Deno.writeTextFileSync(path, nested.join("\n"));
  const result = await command(node, ["shell", "--mode", "list"], lines.join("\n"));
  const output = [...result.output];
  for (const { name } of [...Deno.readDirSync(node.directory)]) {
    const path = `${node.directory}/${name}`;
    if (!files.has(path)) output.push(...outputIn(Deno.readTextFileSync(path)).map((line) => name + line));
    Deno.removeSync(path);
  }
  return { error: result.error, output, targets };
}

/** Types each complete statement, until an error makes the shell reject further statements. */
export async function terminal(node: ScriptTarget, script: Script): Promise<StatementResult[]> {
  const { output, signal } = capturedContext();
  await using session = new node.modules.ShellSession(node.client, "main", output, "list", true);
  const results: StatementResult[] = [];
  for (const sql of statementsIn(script)) {
    output.out = output.err = "";
    for (const line of sql.split("\n")) await session.line(line, signal);
    session.resume(false);
    if (session.clearInput()) break;
    const error = output.err.includes("Error") ? output.err : undefined;
    results.push({ error, output: outputIn(output.out) });
    if (error !== undefined && session.prompt.includes("needs ROLLBACK")) break;
  }
  await session.line("ROLLBACK;", signal);
  return results;
}

export async function webConsole(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const output: string[] = [];
  const outcomes = node.modules.runScript(node.modules.statementsIn(textOf(script)), {
    asOf: undefined,
    signal: new AbortController().signal,
    connection: new node.modules.ScriptConnection(node.db),
    confirm: () => Promise.resolve(),
  });
  const error = await errorOf(Array.fromAsync(outcomes, ({ rows }) => output.push(...outputIn(rows.join()))));
  return { error, output };
}

export async function loadExisting(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const path = `${node.directory}/script.sql`;
  Deno.writeTextFileSync(path, textOf(script));
  const { error } = await command(node, ["load", "main", path], "");
  Deno.removeSync(path);
  return { error };
}

export async function loadNew(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  await node.client.dropDatabase("main");
  const setup = ["PRAGMA foreign_keys = ON", ...SCHEMA, ...ROWS].map((sql) => `${sql};`);
  const result = await loadExisting(node, [...setup, ...script]);
  // A failed load must leave no database, which corresponds to the initial rows of the other entry points.
  if (result.error !== undefined && await errorOf(node.db.query(LIST_TABLES)) !== undefined) {
    await node.create();
  }
  return result;
}

export async function migrate(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const error = await errorOf(node.db.migrate([textOf(script)]));
  if (error === undefined) await node.db.execute("DELETE FROM applied_migration");
  return { error };
}

export function batch(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  return node.db.batch(statementsIn(script), { rows: "arrays" }).then(
    ({ results }) => ({ error: undefined, output: outputIn(results.map(({ rows }) => rows).join()) }),
    (error) => ({ error: messageOf(error) }),
  );
}
