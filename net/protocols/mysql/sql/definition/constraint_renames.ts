/** Plans the new names of a renamed table's constraints. */
import { REDEFINE_TABLE } from "../../../../../core/sql_text/schema_statements.ts";
import { unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { inBackticks } from "../literals.ts";
import type { PlannedStatement, TableState } from "./alter_plan.ts";
import { definitionTokens, isSame, withoutTable } from "./definition_tokens.ts";
import { withFormerNamesAt } from "./former_names.ts";
import { hasMarker } from "./marker.ts";
import { withNames } from "./names.ts";
import { allParts, tableText } from "./table_text.ts";

/**
 * Gives generated constraint names, such as `t_chk_1`, the table's new name, and records the former ones. The rest of
 * the stored text is kept, so that the writer sees no reason to read the rows.
 */
export function constraintRenames({ name, sql }: TableState, former: string): readonly PlannedStatement[] {
  const body = definitionTokens(sql).find(({ inner }) => inner !== undefined);
  const names = body?.inner?.filter((_, at, all) => all[at - 1]?.word === "CONSTRAINT") ?? [];
  let renamed = sql;
  for (const { text, start, end } of names.toReversed()) {
    const [, table, suffix] = /^(.*)(_(?:chk|ibfk)_\d+)$/s.exec(unquote(text)) ?? [];
    if (table === undefined || !isSame(table, former)) continue;
    if (names.some((other) => isSame(unquote(other.text), name + suffix))) continue;
    renamed = renamed.slice(0, start) + inBackticks(name + suffix) + renamed.slice(end);
  }
  const old = tableText(sql);
  // A table that SQLite created may need its application's functions, without which it cannot be redefined.
  if (renamed === sql && !hasMarker(old.constraints)) return [];
  // An unnamed constraint is shown under a name that follows the table's.
  const before = allParts(withNames(former, old));
  for (const [at, part] of [...allParts(withNames(name, tableText(renamed))).entries()].reverse()) {
    const { name: own = "", formerNames = [] } = before[at]!;
    if (isSame(own, part.name ?? "")) continue;
    renamed = withFormerNamesAt(renamed, part.end!, [...new Set([...formerNames, own])]);
  }
  if (renamed === sql) return [];
  const stored = old.columns.filter(({ parts }) => !parts.some(({ kind }) => kind === "GENERATED"));
  const sources = JSON.stringify(stored.map((column) => [column.name, column.name]));
  return [{
    sql: REDEFINE_TABLE,
    parameters: [name, withoutTable(renamed.slice(body!.start), name), sources],
  }];
}
