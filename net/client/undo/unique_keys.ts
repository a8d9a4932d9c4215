/** Finds the rows that now have a primary key or a unique value that the undo would put back. */
import { wordsOf } from "../../../core/sql_text/full_text_indexes.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase, nameOf, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import { current, type RowSteps } from "./row_steps.ts";
import { type ReadAt, ROWID_NAMES, type Schema, type TableShape } from "./schema.ts";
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
  const condition = tokens.slice(close! + 2);
  // The condition also runs on a subquery, whose columns cannot be qualified with a schema.
  const isSchema = (at: number): boolean =>
    condition[at + 1]?.text === "." && condition[at + 3]?.text === ".";
  const where = condition.map(({ start, end }, at) =>
    isSchema(at) || isSchema(at - 1) ? " " : sql.slice(condition[at - 1]?.end ?? start, end)
  ).join("");
  return { expressions, where: where || undefined };
}

/** Returns the conflicts, and the statements that must run before their queries. */
export function keyConflicts(steps: RowSteps): { before: Write[]; conflicts: Conflict[] } {
  const { facts, counts, updatedColumns } = steps.rows;
  const affected = facts.uniqueKeys
    .filter(({ columns }) => counts.deleted > 0 || columns.some((name) => updatedColumns.has(name)));
  if (affected.length === 0) return { before: [], conflicts: [] };
  const { before, query } = restoredValues(steps, affected);
  const conflicts = affected.flatMap((key) =>
    (key.foldsUnicode ? [false, true] : [false]).map((folds) => conflictIn(steps, query, key, folds))
  );
  return { before, conflicts };
}

/**
 * Returns a query for the values that the keys will read in each restored row. An index's condition and expressions
 * depend on the columns' affinities, which CREATE TABLE AS copies, and on their collations, which a compound query
 * takes from its first part.
 */
function restoredValues(steps: RowSteps, keys: readonly UniqueKey[]): { before: Write[]; query: string } {
  const { temporary, columns: all, facts: { hiddenRowid }, isKeyless } = steps.rows;
  const columns = [...new Set(keys.flatMap(({ columns }) => columns))];
  const values = columns.map((name) => `iif(u.op = 'delete', ${steps.old(name)}, ${steps.result(name)})`);
  // A string must not count as a name, because the table may have no rowid.
  const words = keys.flatMap(({ where = "" }) => [...tokensOf(where)])
    .flatMap((token) => token.text.startsWith("'") ? [] : foldCase(nameOf(token)));
  for (const name of ROWID_NAMES) {
    if (!words.includes(name) || all.some((column) => foldCase(column) === name)) continue;
    columns.push(name);
    values.push(hiddenRowid === undefined || isKeyless ? "u.k0" : `coalesce(${current(name)}, u.hidden)`);
  }
  const results = columns.map((name) => `${current(name)} AS ${quoteName(name)}`);
  const empty = `SELECT ${["0 AS undo_id", ...results].join(", ")} FROM ${steps.table} t WHERE 0`;
  const before = [
    { sql: `CREATE TABLE ${temporary}_unique AS ${empty}` },
    {
      sql:
        `INSERT INTO ${temporary}_unique SELECT ${["u.rowid", ...values].join(", ")} FROM ${temporary} u ` +
        `LEFT JOIN ${steps.table} t ON u.op = 'update' AND ${steps.sameKey} WHERE ${steps.restores(columns)}`,
    },
  ];
  return { before, query: `${empty} UNION ALL SELECT * FROM ${temporary}_unique` };
}

/**
 * @param restored the query of `restoredValues`
 * @param folds whether to compare only the values that have non-ASCII characters, in lowercase
 */
function conflictIn(
  steps: RowSteps,
  restored: string,
  { parts, where = "1", columns }: UniqueKey,
  folds: boolean,
): Conflict {
  const { table, temporary, keys, facts } = steps.rows;
  const textParts = parts.filter(({ collation }) => folds && collation === "NOCASE");
  const values = parts.map((part, at) =>
    `${textParts.includes(part) ? folded(part.sql) : part.sql} AS e${at}`
  );
  const isUnicode = textParts.map(({ sql }) => `(${sql}) GLOB '*[^' || char(1) || '-~]*'`).join(" OR ") ||
    "1";
  const filter = `(${where}) AND (${isUnicode})`;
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
    rows: `WITH undo_restored AS MATERIALIZED (SELECT undo_id, ${values.join(", ")} ` +
      `FROM (${restored}) AS ${quoteName(table)} WHERE ${filter}), ` +
      `undo_present AS ${folds ? "" : "NOT "}MATERIALIZED (${present}) ` +
      `SELECT ${steps.label} || ' is blocked by ' || ${
        rowLabel(table, shown, numbered("h.c", shown))
      } AS label, ` +
      `r.undo_id AS id FROM undo_restored r CROSS JOIN ${temporary} u CROSS JOIN undo_present h ` +
      `WHERE u.rowid = r.undo_id AND ${steps.restores(columns)} AND ${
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
