/** Keys of a table as indexes of their own. */
import type { KeyColumn, KeyDefinition } from "../grammar/key_definition.ts";
import type { Token } from "../grammar/statement.ts";
import { freeName, ownName } from "../definition/names.ts";
import { asName, inBackticks, plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { referencesText } from "./columns.ts";

/** The name of its index. */
function keyName(table: Token, name: string): string {
  return inBackticks(ownName(plainName(table.text), name));
}

/** `a, b DESC`: SQLite's keys have whole texts. */
export function keyColumnsText(writer: SqlWriter, columns: readonly KeyColumn[]): string {
  return columns.map((column) => keyColumnText(writer, column)).join(", ");
}

export function keyColumnText(writer: SqlWriter, { column, rest }: KeyColumn): string {
  return (asName(column?.text ?? "") + writer.expression(rest)).trim();
}

/**
 * The indexes of a new table. A key without a name has that of its first column.
 *
 * @param condition `IF NOT EXISTS `, or nothing
 */
export function indexTexts(
  writer: SqlWriter,
  table: Token,
  keys: readonly KeyDefinition[],
  condition: string,
): readonly string[] {
  const taken = keys.flatMap(({ name }) => name === undefined ? [] : [plainName(name.text)]);
  return keys.map((key) => {
    const column = key.columns[0]?.column;
    const name = key.name === undefined
      ? freeName(column === undefined ? "functional_index" : plainName(column.text), taken)
      : plainName(key.name.text);
    if (key.name === undefined) taken.push(name);
    return indexText(writer, table, { ...key, name }, condition);
  });
}

function indexText(
  writer: SqlWriter,
  table: Token,
  key: Omit<KeyDefinition, "name"> & { readonly name: string },
  condition: string,
): string {
  const unique = key.kind === "UNIQUE" ? "UNIQUE " : "";
  const columns = keyColumnsText(writer, key.columns);
  return `CREATE ${unique}INDEX ${condition}${keyName(table, key.name)} ON ${
    asName(table.text)
  } (${columns})`;
}

/** A constraint within CREATE TABLE. */
export function constraintText(writer: SqlWriter, key: KeyDefinition): string {
  const name = key.name === undefined ? "" : `CONSTRAINT ${key.name.text} `;
  if (key.kind === "CHECK") return `${name}CHECK${writer.expression(key.rest)}`;
  const columns = keyColumnsText(writer, key.columns);
  if (key.kind !== "FOREIGN") {
    const kind = key.kind === "PRIMARY" ? "PRIMARY KEY" : "UNIQUE";
    return `${name}${kind} (${columns})${writer.expression(key.rest)}`;
  }
  return `${name}FOREIGN KEY (${columns}) ${referencesText(writer, key.rest.slice(1))}`;
}
