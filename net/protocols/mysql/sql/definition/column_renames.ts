/** Plans column renames. SQLite propagates them to indexes, checks and the foreign keys of other tables. */
import { MysqlFailure } from "../../failure.ts";
import { quoteName } from "../../../../../core/sql_text/quote_name.ts";
import type { TableState } from "./alter_plan.ts";
import { isSame } from "./definition_tokens.ts";
import { hasMarker } from "./marker.ts";
import { nowFor, ownName, timestampTrigger } from "./names.ts";
import { unknownColumn } from "./table_draft.ts";
import type { TableChange } from "./table_change.ts";
import { columnText, tableText } from "./table_text.ts";

interface Renamed {
  /** The SQLite statements that rename the columns. */
  readonly statements: readonly string[];
  /** The original changes, updated to use the new column names. */
  readonly changes: readonly TableChange[];
}

/**
 * Plans the renames, including the cases where two columns swap names or a column takes the name of a dropped
 * column.
 */
export function withColumnNames(state: TableState, changes: readonly TableChange[]): Renamed {
  const table = tableText(state.sql);
  const columns = table.columns.map(({ name }) => name);
  /** The current name of each column, keyed by its original name. */
  const present = new Map(columns.map((name) => [name.toLowerCase(), name]));
  const statements: string[] = [];
  const rename = (former: string, to: string): void => {
    const from = present.get(former.toLowerCase())!;
    const [keeper] = state.triggers.filter((trigger) => isSame(trigger, ownName(state.name, former)));
    const isFinal = !to.endsWith("~");
    if (keeper !== undefined && from === former) statements.push(`DROP TRIGGER ${quoteName(keeper)}`);
    statements.push(
      `ALTER TABLE ${quoteName(state.name)} RENAME COLUMN ${quoteName(from)} TO ${quoteName(to)}`,
    );
    if (keeper !== undefined && isFinal) {
      const { type } = table.columns.find(({ name }) => isSame(name, former))!;
      statements.push(timestampTrigger(state.name, to, nowFor(type, hasMarker(table.constraints))));
    }
    present.set(former.toLowerCase(), to);
  };
  const names = changes.flatMap((change) => {
    const to = change.kind === "change column"
      ? columnText(change.column.text).name
      : change.kind === "rename column"
      ? change.to
      : undefined;
    return to === undefined || !("name" in change)
      ? []
      : [[nameIn(state, columns, change.name), to] as const];
  }).filter(([from, to]) => from !== to);
  for (const [at, [from, to]] of names.entries()) {
    if (names.findIndex(([name]) => name === from) < at) throw unknownColumn(from, state.name);
    const holder = columns.find((name) =>
      !isSame(name, from) && isSame(present.get(name.toLowerCase())!, to)
    );
    if (holder !== undefined) {
      const isFree = names.some(([name]) => name === holder) ||
        changes.some((change) => change.kind === "drop column" && isSame(change.name, holder));
      if (!isFree) throw new MysqlFailure(1060, "42S21", `Duplicate column name '${to}'`);
      rename(holder, `${holder}~`);
    }
    rename(from, to);
  }
  const named = <T extends { readonly name: string }>(change: T): T => ({
    ...change,
    name: present.get(change.name.toLowerCase()) ?? change.name,
  });
  const own = changes.map((change) =>
    change.kind === "change column" || change.kind === "drop column" || change.kind === "set default"
      ? named(change)
      : change
  );
  return { statements, changes: own };
}

function nameIn({ name: table }: TableState, columns: readonly string[], name: string): string {
  const found = columns.find((column) => isSame(column, name));
  if (found !== undefined) return found;
  throw unknownColumn(name, table);
}
