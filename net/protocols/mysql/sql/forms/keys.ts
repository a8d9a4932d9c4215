/** Translates table keys into separate indexes. */
import type { KeyColumn, KeyDefinition } from "../grammar/key_definition.ts";
import { compile } from "../expressions/compiler.ts";
import type { Ordering } from "../grammar/expression_tree.ts";
import type { Token } from "../grammar/statement.ts";
import { freeName, ownName } from "../definition/names.ts";
import { asName, inBackticks, plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { referencesText } from "./columns.ts";

/** Returns the quoted name of the key's index. */
function keyName(table: Token, name: string): string {
  return inBackticks(ownName(plainName(table.text), name));
}

/** Returns a column list such as `a, b DESC`. Prefix lengths are dropped because SQLite indexes whole values. */
export function keyColumnsText(writer: SqlWriter, columns: readonly KeyColumn[]): string {
  return columns.map((column) => keyColumnText(writer, column)).join(", ");
}

export function keyColumnText(writer: SqlWriter, { column, rest }: KeyColumn): string {
  if (column !== undefined) return asName(column.text) + writer.verbatim(rest);
  const [{ expression, direction }] = writer.parser.orderings(rest) as readonly [Ordering];
  return `(${compile(writer, expression).sql})${direction}`;
}

/**
 * Returns the CREATE INDEX statements for a new table. An unnamed key is named after its first column.
 * @param condition `IF NOT EXISTS ` or an empty string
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

/** Returns the key as a table constraint for CREATE TABLE. */
export function constraintText(writer: SqlWriter, key: KeyDefinition): string {
  const name = key.name === undefined ? "" : `CONSTRAINT ${key.name.text} `;
  if (key.kind === "CHECK") {
    return `${name}CHECK (${writer.value(key.rest.slice(0, 1)).sql})${writer.verbatim(key.rest.slice(1))}`;
  }
  const columns = keyColumnsText(writer, key.columns);
  if (key.kind !== "FOREIGN") {
    const kind = key.kind === "PRIMARY" ? "PRIMARY KEY" : "UNIQUE";
    return `${name}${kind} (${columns})${writer.verbatim(key.rest)}`;
  }
  return `${name}FOREIGN KEY (${columns}) ${referencesText(writer, key.rest.slice(1))}`;
}
