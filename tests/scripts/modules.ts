/** Runs a script as a module's migration, and as a migration of a local database. */
import { messageOf } from "../../core/base/thrown.ts";
import { type Script, textOf } from "./script.ts";
import type { ScriptTarget } from "./script_target.ts";
import { LIST_TABLES, ROWS, SCHEMA, stateQuery } from "./tables.ts";
import type { ScriptResult } from "./verdict.ts";

/** Deploys the facts that `walraft deploy` would bundle. Bundling takes too long to do for each script. */
export async function moduleMigration(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  const facts = JSON.stringify({
    contract: 1,
    procedures: ["one"],
    ...node.modules.moreFacts({ migrations: [textOf(script)] }),
  });
  const code = `function walraft() { return ${JSON.stringify(`=${facts}`)}; }`;
  try {
    await node.db.execute("CALL modules.deploy(?)", [JSON.stringify({ name: "m", hash: code, code })]);
  } catch (error) {
    return { error: messageOf(error) };
  }
  await node.db.execute("DELETE FROM applied_migration");
  return { error: undefined };
}

export function localMigrate(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  return inLocalFile(node, async (path) => {
    const db = node.modules.local({}, path);
    await db.migrate([textOf(script)]).finally(() => db.close());
  });
}

export function localModule(node: ScriptTarget, script: Script): Promise<ScriptResult> {
  return inLocalFile(
    node,
    (path) =>
      node.modules.local(
        { m: node.modules.procedures({ one: () => 1 }, { migrations: [textOf(script)] }) },
        path,
      ).close(),
  );
}

async function inLocalFile(
  node: ScriptTarget,
  work: (path: string) => void | Promise<void>,
): Promise<ScriptResult> {
  const path = `${node.directory}/local.db`;
  const db = node.modules.local({}, path);
  try {
    await db.batch([...SCHEMA, ...ROWS]);
    const error = await Promise.try(work, path).then(() => undefined, messageOf);
    const tables = (await db.query<{ name: string }>(LIST_TABLES)).rows.map(({ name }) => name);
    return { error, state: (await db.first<{ state: string }>(stateQuery(tables)))!.state };
  } finally {
    db.close();
    Deno.removeSync(path);
  }
}
