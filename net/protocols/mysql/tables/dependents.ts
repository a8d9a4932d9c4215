/** Replaces the views and triggers of a database when the tables that they use change. */
import { NodeError } from "../../../../core/base/errors.ts";
import { eventOf } from "../../../../core/sql_text/mysql_triggers.ts";
import { nameOf, tokensOf } from "../../../../core/sql_text/sql_tokens.ts";
import { inMain } from "../../../../core/sql_text/temporary_names.ts";
import { isSame } from "../sql/definition/definition_tokens.ts";
import { noteOf, writtenSourceOf } from "../sql/definition/notes.ts";
import { inBackticks } from "../sql/literals.ts";
import type { Run } from "./alter_temporary.ts";

/** A view or trigger. */
export interface Dependent {
  readonly type: string;
  readonly name: string;
  /** The table of a trigger, or the name of a view. */
  readonly table: string;
  readonly sql: string;
}

export const DEPENDENTS =
  "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE type IN ('view', 'trigger') ORDER BY rowid";

/** Returns the views and triggers, oldest first. */
export async function dependentsOf(run: Run): Promise<readonly Dependent[]> {
  return (await run(DEPENDENTS)).map(([type, name, table, sql]) => ({
    type: String(type),
    name: String(name),
    table: String(table),
    sql: String(sql),
  }));
}

/** Whether the SQL may refer to the name. */
export function mentions(sql: string, name: string): boolean {
  return tokensOf(sql).some((token) => isSame(nameOf(token), name));
}

/** Whether a view or trigger may refer to the name, or did before a rename. */
export function uses(sql: string, name: string): boolean {
  return mentions(sql, name) || mentions(writtenSourceOf(sql) ?? "", name);
}

/** Returns the new names in an object that has followed a rename. Only SQLite's renames write double quotes. */
export function followedNamesOf({ sql, table }: Dependent): readonly string[] {
  const names = [...tokensOf(sql)].filter(({ text }) => text.startsWith('"')).map((token) => nameOf(token));
  return names.filter((name) => !isSame(name, table));
}

/** Whether all names that a view or trigger uses exist. For a trigger, this covers the others of its event too. */
export async function isValid(run: Run, { type, table, sql }: Dependent): Promise<boolean> {
  const target = `main.${inBackticks(table)}`;
  try {
    const [[first] = []] = await run("SELECT name FROM pragma_table_info(?1, 'main') LIMIT 1", [table]);
    const column = inBackticks(String(first));
    const probes: Readonly<Record<string, string>> = {
      INSERT: `INSERT INTO ${target} DEFAULT VALUES`,
      UPDATE: `UPDATE ${target} SET ${column} = ${column} WHERE 0`,
      DELETE: `DELETE FROM ${target} WHERE 0`,
    };
    await run(`EXPLAIN QUERY PLAN ${type === "view" ? `SELECT * FROM ${target}` : probes[eventOf(sql)]}`);
    return true;
  } catch (error) {
    if (error instanceof NodeError && error.code === "sql_error") return false;
    throw error;
  }
}

/** Replaces one of `all` with a new definition. */
export async function replace(
  run: Run,
  all: readonly Dependent[],
  old: Dependent,
  sql: string,
): Promise<void> {
  await drop(run, old);
  await create(run, all, new Map([[old, sql]]), all);
}

/** A table that is renamed. It keeps its triggers. */
interface Renamed {
  readonly from: string;
  readonly to: string;
}

/**
 * Runs one statement that renames a table or column, or drops a column. SQLite rewrites the views and triggers to use a
 * new name, unless one of them is or becomes invalid. They then keep their text, as in MySQL.
 */
export async function withDependents(
  run: Run,
  work: () => Promise<unknown>,
  renamed?: Renamed,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof NodeError) || !/\berror in (?:view|trigger) /.test(error.message)) throw error;
    await withoutDependents(run, work, renamed);
  }
}

/**
 * Runs `work`, which renames or drops names, without changing the views and triggers of MySQL clients. All of them are
 * dropped meanwhile, because SQLite rejects such work while any of them refers to a missing name.
 */
export async function withoutDependents(
  run: Run,
  work: () => Promise<unknown>,
  renamed?: Renamed,
): Promise<void> {
  const all = await dependentsOf(run);
  const dropped = new Map<Dependent, string>();
  for (const each of boundByName(all)) {
    const moves = each.type === "trigger" && renamed !== undefined && isSame(each.table, renamed.from);
    dropped.set(each, moves ? onTable(each, renamed.to) : each.sql);
    await drop(run, each);
  }
  await work();
  if (dropped.size > 0) await create(run, all, dropped, await dependentsOf(run));
}

async function drop(run: Run, { type, name }: Dependent): Promise<void> {
  await run(`DROP ${type} IF EXISTS main.${inBackticks(name)}`);
}

/**
 * Creates the dropped objects. The later triggers of the same table or view are recreated too, because SQLite fires
 * the newest trigger first, and drops a view together with its triggers.
 * @param current the definitions of the other objects
 */
async function create(
  run: Run,
  all: readonly Dependent[],
  dropped: ReadonlyMap<Dependent, string>,
  current: readonly Dependent[],
): Promise<void> {
  const tables = new Set<string>();
  for (const each of all) {
    const table = each.table.toLowerCase();
    if (dropped.has(each)) {
      await run(inMain(dropped.get(each)!));
      tables.add(table);
    } else if (tables.has(table)) {
      const later = current.find(({ type, name }) => type === each.type && name === each.name);
      if (later === undefined) continue;
      await drop(run, later);
      await run(inMain(later.sql));
    }
  }
}

/** Returns the objects that MySQL clients created, and the others that are invalid without those views. */
function boundByName(all: readonly Dependent[]): ReadonlySet<Dependent> {
  const found = new Set(all.filter(({ sql }) => noteOf(sql) !== undefined));
  // The loop also visits the objects that it adds.
  for (const { type, name } of found) {
    if (type !== "view") continue;
    for (const other of all) if (!found.has(other) && mentions(other.sql, name)) found.add(other);
  }
  return found;
}

/** Moves a trigger to its table's new name, together with the statements that implement SET NEW. */
function onTable({ sql, table }: Dependent, to: string): string {
  const tokens = [...tokensOf(sql)];
  const target = tokens.findIndex(({ text }) => text.toUpperCase() === "ON") + 1;
  const assigns = (noteOf(sql)?.assigns?.length ?? 0) > 0;
  const own = tokens.filter((token, at) =>
    at === (tokens[target + 1]?.text === "." ? target + 2 : target) ||
    (assigns && /^(?:UPDATE|FROM)$/.test(tokens[at - 1]?.text ?? "") && isSame(nameOf(token), table))
  );
  return own.reduceRight(
    (text, { start, end }) => text.slice(0, start) + inBackticks(to) + text.slice(end),
    sql,
  );
}
