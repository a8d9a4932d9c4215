/** Replaces the views and triggers of a database when the tables that they use change. */
import { nameOf, tokensOf } from "../../../../core/sql_text/sql_tokens.ts";
import { isSame } from "../sql/definition/definition_tokens.ts";
import { noteOf } from "../sql/definition/notes.ts";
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

/**
 * Runs `work`, which renames or drops names, without changing the views and triggers of MySQL clients. In MySQL, they
 * refer to names, so after `RENAME TABLE t TO old, new TO t` they use the new table. SQLite would rewrite them to use
 * `old`. All of them are dropped meanwhile, because SQLite rejects such work while any of them refers to a missing name.
 * @param renamed the table that `work` renames, which keeps its triggers
 */
export async function withoutDependents(
  run: Run,
  work: () => Promise<void>,
  renamed?: { readonly from: string; readonly to: string },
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
      await run(dropped.get(each)!);
      tables.add(table);
    } else if (tables.has(table)) {
      const later = current.find(({ type, name }) => type === each.type && name === each.name);
      if (later === undefined) continue;
      await drop(run, later);
      await run(later.sql);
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
