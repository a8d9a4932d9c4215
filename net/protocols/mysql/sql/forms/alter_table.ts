/**
 * Translates ALTER TABLE and similar statements into a list of changes. The SQLite statements are planned
 * later, because they depend on the table's current definition.
 */
import { syntaxFailure } from "../../failure.ts";
import type { NewColumn, NewKey, TableChange } from "../definition/table_change.ts";
import { type AlterAction, alterTableOf } from "../grammar/alter_actions.ts";
import { type ColumnDefinition, partOf } from "../grammar/column_definition.ts";
import type { KeyDefinition } from "../grammar/key_definition.ts";
import type { Token } from "../grammar/statement.ts";
import { plainName, toText } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { columnText, defaultText, isExact } from "./columns.ts";
import { constraintText, keyColumnText } from "./keys.ts";

export function alterTable(writer: SqlWriter, tokens: readonly Token[]): void {
  writer.isDefinition = true;
  const { name: { database, table }, actions } = alterTableOf(tokens);
  writer.table(database, table);
  writer.alterations.push({
    table: nameText(table),
    changes: actions.flatMap((action) => changeOf(writer, action)),
  });
}

function changeOf(writer: SqlWriter, action: AlterAction): readonly TableChange[] {
  switch (action.kind) {
    case "nothing":
      return [];
    case "add column":
      return [{ ...action, column: newColumn(writer, action.column) }];
    case "change column":
      return [{ ...action, name: nameText(action.name), column: newColumn(writer, action.column) }];
    case "add key": {
      const { key, isConditional } = action;
      if (!/^(?:FOREIGN|CHECK|PRIMARY)$/.test(key.kind)) {
        return [{ kind: "add key", key: newKey(writer, key), isConditional }];
      }
      return [{ kind: "add constraint", text: text(constraintText(writer, key)) }];
    }
    case "drop column":
    case "drop key":
    case "drop constraint":
      return [{ ...action, name: nameText(action.name) }];
    case "drop primary key":
      return [action];
    case "convert":
      return [{ ...action, ignoresCase: !isExact(action.collation) }];
    case "set default": {
      const { value } = action;
      const own = value === undefined ? undefined : text(defaultText(writer, value));
      return [{ ...action, name: nameText(action.name), value: own }];
    }
    case "rename column":
    case "rename key":
      return [{ ...action, name: nameText(action.name), to: nameText(action.to) }];
    case "rename table":
      if (action.to.database !== undefined) writer.table(action.to.database, action.to.table);
      return [{ kind: "rename table", to: nameText(action.to.table) }];
    case "set options": {
      const next = action.options.findLast(({ name }) => name === "AUTO_INCREMENT");
      return next === undefined ? [] : [{ kind: "count from", next: BigInt(next.value.text) }];
    }
  }
}

function newColumn(writer: SqlWriter, column: ColumnDefinition): NewColumn {
  const { text: own, updatesTimestamp, isUnique } = columnText(writer, column);
  const after = partOf(column, "AFTER")?.value[0];
  const isFirst = partOf(column, "FIRST") !== undefined;
  const behind = after !== undefined ? nameText(after) : isFirst ? null : undefined;
  const isCollated = (column.type?.further.includes("BINARY") ?? false) ||
    column.parts.some(({ kind }) => kind === "COLLATE" || kind === "CHARSET");
  return { text: text(own), updatesTimestamp, isUnique, isCollated, behind };
}

/** @param condition the `WHERE …` clause of a partial index, or an empty string */
export function newKey(writer: SqlWriter, { kind, name, columns }: KeyDefinition, condition = ""): NewKey {
  return {
    isUnique: kind === "UNIQUE",
    name: name && nameText(name),
    columns: columns.map((column) => ({
      column: column.column && nameText(column.column),
      text: text(keyColumnText(writer, column)),
    })),
    condition: text(condition),
  };
}

export function nameText(token: Token): string {
  return text(token.kind === "string" ? token.text : plainName(token.text));
}

function text(binary: string): string {
  const own = toText(binary);
  if (own !== undefined) return own;
  throw syntaxFailure("The statement is not valid UTF-8: run SET NAMES utf8mb4 and send UTF-8");
}
