/** Rejects the writes for which SQLite and MySQL treat a foreign key to the same table differently. */
import { warn } from "../../values/assignment.ts";
import { isSame } from "../definition/definition_tokens.ts";
import { isMysqlDeleteTrigger } from "../definition/trigger_guards.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { type Column, type ForeignKey, schemaOf, type TableFacts } from "../table_facts.ts";
import { checksEachRow, rejection, sqlName } from "./key_lookups.ts";

const CHILD = "walraft_child";

function selfReferences({ references, schema }: TableFacts): readonly ForeignKey[] {
  return references.filter(({ parent }) => isSame(parent, schema[0]!.name));
}

/** @param row the name that qualifies the referenced row's columns */
function childrenOf({ parent, columns, parentColumns }: ForeignKey, row: string): string {
  const tests = columns.map(({ name }, at) =>
    `${row}.${sqlName(parentColumns[at]!)} = ${CHILD}.${sqlName(name)}`
  );
  return `SELECT 1 FROM ${schemaOf(columns[0]!)}.${sqlName(parent)} AS ${CHILD} WHERE ${tests.join(" AND ")}`;
}

/**
 * Returns conditions that fail if deleting a row would cascade within a table that has delete triggers. MySQL fires
 * them only for that row, but SQLite cannot disable them for only some of a statement's rows.
 */
export function cascadeTests(writer: SqlWriter, facts: TableFacts, row: string): readonly string[] {
  const keys = selfReferences(facts).filter(({ onDelete }) => onDelete === "CASCADE");
  if (keys.length === 0 || !facts.hasRowid || !facts.schema.some(isMysqlDeleteTrigger)) return [];
  if (checksEachRow(writer)) {
    return keys.map((key) =>
      rejection(
        "reject_cascade",
        key.parent,
        `${childrenOf(key, row)} AND ${CHILD}._rowid_ <> ${row}._rowid_`,
      )
    );
  }
  if (writer.facts.variable("foreign_key_checks") !== 0) {
    const message =
      `Unlike in MySQL, the delete triggers of ${keys[0]!.parent} also fire for cascades within ` +
      "that table; to avoid this, delete the referencing rows first";
    warn(writer.warnings, 1235, message);
  }
  return [];
}

/** Makes a column's new value fail if it would cascade within the table, which MySQL treats as RESTRICT. */
export function restrictedValue(
  writer: SqlWriter,
  facts: TableFacts,
  row: string,
  { name }: Column,
  value: string,
): string {
  const keys = selfReferences(facts).filter(({ onUpdate, parentColumns }) =>
    /^(?:CASCADE|SET NULL)$/.test(onUpdate) && parentColumns.some((each) => isSame(each, name))
  );
  if (keys.length === 0 || !checksEachRow(writer)) return value;
  const tests = keys.map((key) => rejection("reject_key_change", key.parent, childrenOf(key, row)));
  const isUnchanged = `${row}.${sqlName(name)} COLLATE BINARY IS +(${value})`;
  return `iif(iif(${isUnchanged}, true, ${tests.join(" AND ")}), ${value}, NULL)`;
}
