/** Finds the databases that a query names indirectly, as in `LOWER(TABLE_SCHEMA) = 'shop'` or `LIKE 'my_app'`. */
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { quoted } from "./literals.ts";
import { comparedSchemas, requiredSchemas, schemataOf } from "./schema_condition.ts";

const NAME = '[\\w.`"]';
/** A match starts only where a name does, because trying each position of a long word takes quadratic time. */
const COLUMN = `(?<!${NAME})(${NAME}*(?:_SCHEMA|SCHEMA_NAME)[\`"]?)`;
/** Each pattern matches a translated expression around a schema column, and captures that column. */
const WRAPPERS: readonly RegExp[] = [
  `\\b(?:walraft_mysql_)?(?:lower|upper)\\(${COLUMN}\\)`,
  `\\bCAST\\(${COLUMN} AS \\w+\\)`,
  `\\(${COLUMN} \\|\\| '\\.' \\|\\| ${NAME}+\\)`,
].map((source) => new RegExp(source, "gi"));
const ROW_COMPARISON = new RegExp(
  `\\((?:${NAME}+, )*${COLUMN}(?:, ${NAME}+)*\\) (?:=|IN) \\(((?:[^()]|\\([^()]*\\))*)\\)`,
  "gi",
);
const SCHEMA_JOIN = new RegExp(`${COLUMN} = ${COLUMN}|\\bUSING ?\\([^)]*_SCHEMA|\\bNATURAL\\b`, "gi");

/**
 * Returns strings of which every database in the result must resemble one, or undefined if the query is a listing.
 * @param text the output of `translate`
 */
export function indirectSchemas(text: string, parameters: readonly SqlParameter[]): string[] | undefined {
  const direct = withDirectComparisons(text);
  if (requiredSchemas(direct, parameters, /./) === undefined) return undefined;
  // A condition on one table limits another only if the two are joined by schema.
  const tableCount = direct.match(/\binformation_schema\./gi)?.length ?? 0;
  if ((direct.match(SCHEMA_JOIN)?.length ?? 0) < tableCount - 1) return undefined;
  const values = [
    ...schemataOf(direct, parameters) ?? [],
    ...comparedSchemas(direct, parameters).map(({ value }) => value),
  ];
  if (values.some((value) => value.includes("%"))) return undefined;
  return values.map((value) => value.replaceAll("\\", ""));
}

/** Returns the strings with which any part of a query compares a schema, directly or not. */
export function mentionedSchemas(text: string, parameters: readonly SqlParameter[]): string[] {
  return comparedSchemas(withDirectComparisons(text), parameters).map(({ value }) =>
    value.replaceAll("\\", "")
  );
}

/** Whether a string is a database's name, or one of its tables' qualified names, in any letter case. */
export function spells(value: string, database: string): boolean {
  return `${value}.`.toLowerCase().startsWith(`${database}.`.toLowerCase());
}

/** Like `spells`, but an underscore matches any character. */
export function resembles(value: string, database: string): boolean {
  return spells(value.replace(/_/g, (_, at: number) => database[at] ?? "."), database);
}

function withDirectComparisons(text: string): string {
  return WRAPPERS.reduce((sql, wrapper) => sql.replace(wrapper, "$1"), text.replace(/ COLLATE \w+/g, ""))
    .replace(
      ROW_COMPARISON,
      (_, column: string, rows: string) => `${column} IN (${rows.replace(/[()]/g, "")})`,
    )
    .replace(
      /\bx'((?:[\da-f]{2})+)'/g,
      (_, hex: string) => quoted(new TextDecoder().decode(Uint8Array.fromHex(hex))),
    )
    .replace(/ (?:LIKE|IS) (?=['?])/gi, " = ");
}
