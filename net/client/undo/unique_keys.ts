/** Finds the rows that now have a primary key or a unique value that the undo would put back. */
import { wordsOf } from "../../../core/sql_text/full_text_indexes.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { RowSteps } from "./row_steps.ts";
import type { ReadAt, Schema, TableShape } from "./schema.ts";
import { insertions, numbered, pairsEqual, rowLabel } from "./sql_parts.ts";
import type { Conflict, Write } from "./steps.ts";
import { splitAt } from "./trigger_text.ts";

export interface UniqueKey {
  readonly parts: readonly { readonly sql: string; readonly collation: string }[];
  /** The condition of a partial index. */
  readonly where: string | undefined;
  /** The columns that the parts and the condition read. */
  readonly columns: readonly string[];
  /** Whether the MySQL protocol ignores the case of all letters in the NOCASE parts, and not only of A to Z. */
  readonly foldsUnicode: boolean;
}

/** The name of a constraint in each table that the MySQL protocol created. */
const MYSQL_MARKER = "walraft mysql 1";
/** The number of values, besides its key, that identify a row that is in the way. */
const SHOWN_COLUMNS = 2;

export async function readUniqueKeys(
  read: ReadAt,
  index: number,
  { objects }: Schema,
  { table, stored, generated, keys, hiddenRowid }: TableShape,
): Promise<UniqueKey[]> {
  const rows = await read(
    index,
    `SELECT i.name, json_group_array(json_array(k.name, upper(k.coll)) ORDER BY k.seqno), i.origin
     FROM pragma_index_list(?, 'main') i, pragma_index_xinfo(i.name, 'main') k WHERE i."unique" AND k.key GROUP BY 1`,
    [table],
  );
  const definitionOf = (wanted: unknown): string =>
    objects.find(({ type, name }) => type !== "trigger" && name === wanted)?.sql ?? "";
  const isMysql = wordsOf(definitionOf(table)).includes(MYSQL_MARKER);
  const unique = rows.map(([name, list]): UniqueKey => {
    const { expressions, where } = parseIndex(definitionOf(name));
    const parts = (JSON.parse(String(list)) as [string | null, string][]).map(([column, collation], at) => ({
      sql: column === null ? expressions[at]! : quoteName(column),
      collation,
    }));
    const words = new Set([...parts.map(({ sql }) => sql), where ?? ""].flatMap(wordsOf));
    return {
      parts,
      where,
      columns: [...stored, ...generated].filter((column) => words.has(foldCase(column))),
      foldsUnicode: isMysql && parts.some(({ collation }) => collation === "NOCASE"),
    };
  });
  // An INTEGER PRIMARY KEY has no index.
  if (keys.length === 0 || keys[0] === hiddenRowid || rows.some(([, , origin]) => origin === "pk")) {
    return unique;
  }
  const parts = [{ sql: quoteName(keys[0]!), collation: "BINARY" }];
  return [{ parts, where: undefined, columns: keys, foldsUnicode: false }, ...unique];
}

function parseIndex(sql: string): { expressions: string[]; where: string | undefined } {
  const tokens = [...tokensOf(sql)];
  const [open, close] = ["(", ")"].map((mark) =>
    tokens.findIndex(({ text, depth }) => text === mark && depth === 0)
  );
  const expressions = splitAt(tokens.slice(open! + 1, close), ",").map((part) => {
    const last = part.at(/^(?:asc|desc)$/i.test(part.at(-1)!.text) ? -2 : -1)!;
    return sql.slice(part[0]!.start, last.end);
  });
  const condition = tokens[close! + 2];
  return { expressions, where: condition && sql.slice(condition.start, tokens.at(-1)!.end) };
}

export function keyConflicts(steps: RowSteps): Conflict[] {
  const { facts, counts, updatedColumns } = steps.rows;
  return facts.uniqueKeys
    .filter(({ columns }) => counts.deleted > 0 || columns.some((name) => updatedColumns.has(name)))
    .flatMap((key) =>
      (key.foldsUnicode ? [false, true] : [false]).map((folds) => conflictIn(steps, key, folds))
    );
}

/** @param folds whether to compare only the values that have non-ASCII characters, in lowercase */
function conflictIn(steps: RowSteps, { parts, where = "1", columns }: UniqueKey, folds: boolean): Conflict {
  const { table, temporary, keys, facts } = steps.rows;
  const textParts = parts.filter(({ collation }) => folds && collation === "NOCASE");
  const values = parts.map((part, at) =>
    `${textParts.includes(part) ? folded(part.sql) : part.sql} AS e${at}`
  );
  const isUnicode = textParts.map(({ sql }) => `(${sql}) GLOB '*[^' || char(1) || '-~]*'`).join(" OR ") ||
    "1";
  const filter = `(${where}) AND (${isUnicode})`;
  const results = columns.map((name) =>
    `, iif(u.op = 'delete', ${steps.old(name)}, ${steps.result(name)}) AS ${quoteName(name)}`
  );
  const restored =
    `SELECT u.rowid AS undo_id, ${steps.label} AS undo_label${results.join("")} FROM ${temporary} u ` +
    `LEFT JOIN ${steps.table} t ON u.op = 'update' AND ${steps.sameKey} WHERE ${steps.restores(columns)}`;
  const named = [...new Set([...keys, ...columns])];
  const shown = named.length > keys.length ? named : [...new Set([...keys, ...facts.stored])]
    .slice(0, keys.length + SHOWN_COLUMNS);
  const present =
    `SELECT ${shown.map((name, at) => `${quoteName(name)} AS c${at}`).join(", ")}, ${values.join(", ")} ` +
    `FROM ${steps.table} WHERE ${filter}`;
  const isEqual = parts.map(({ collation }, at) => `h.e${at} = r.e${at} COLLATE ${quoteName(collation)}`);
  const isFreed =
    `EXISTS (SELECT 1 FROM ${temporary} v WHERE ${
      pairsEqual(numbered("v.k", keys), numbered("h.c", keys))
    } ` +
    `AND (v.op = 'insert' OR ${steps.reverts(columns, "v")}))`;
  return {
    rows: `WITH undo_restored AS MATERIALIZED (SELECT undo_id, undo_label, ${values.join(", ")} ` +
      `FROM (${restored}) AS ${quoteName(table)} WHERE ${filter}), ` +
      `undo_present AS ${folds ? "" : "NOT "}MATERIALIZED (${present}) ` +
      `SELECT r.undo_label || ' is blocked by ' || ${
        rowLabel(table, shown, numbered("h.c", shown))
      } AS label, ` +
      `r.undo_id AS id FROM undo_restored r CROSS JOIN undo_present h WHERE ${
        isEqual.join(" AND ")
      } AND NOT ${isFreed}`,
    problem: `other rows of ${table} now have keys that the undo needs`,
  };
}

/** SQLite's `lower` changes only A to Z. */
function folded(value: string): string {
  const letter = "substr(undo_rest, 1, 1)";
  return `(WITH RECURSIVE undo_letters (undo_rest, undo_done) AS (SELECT ${value}, '' UNION ALL ` +
    "SELECT substr(undo_rest, 2), undo_done || " +
    `coalesce((SELECT small FROM temp.undo_capitals WHERE capital = ${letter}), lower(${letter})) ` +
    "FROM undo_letters WHERE undo_rest <> '') SELECT undo_done FROM undo_letters WHERE undo_rest = '')";
}

/** Unicode has no capital letter after this code point. */
const LAST_CAPITAL = 0x1e921;

/** Returns the statements that create the table of capital letters, with the MySQL protocol's lowercase forms. */
export function capitalsTable(): Write[] {
  const pairs = ["'İ','i'", "'ς','σ'"];
  for (let code = 0x80; code <= LAST_CAPITAL; code++) {
    const letter = String.fromCodePoint(code);
    const small = letter.toLowerCase();
    if (small !== letter && letter !== "İ") pairs.push(`${sqlLiteral(letter)},${sqlLiteral(small)}`);
  }
  return [
    { sql: "CREATE TABLE temp.undo_capitals (capital PRIMARY KEY, small)" },
    ...insertions("temp.undo_capitals", pairs),
  ];
}
