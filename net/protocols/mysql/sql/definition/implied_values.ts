/** The implicit default values of MySQL columns. */
import { unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { isSame } from "./definition_tokens.ts";
import type { ColumnText, Part } from "./table_text.ts";

/** Matches the `CHECK (a IN ('x','y'))` of an ENUM, capturing the column and the first value. */
const VALUES =
  /^CHECK\s*\(\s*("(?:[^"]|"")*"|`(?:[^`]|``)*`|'(?:[^']|'')*'|[\w$]+)\s+IN\s*\(\s*'((?:[^']|'')*)'/i;

/**
 * Ends the list of an ENUM in a marked table. It allows the empty string, which MySQL stores in place of an invalid
 * value outside strict mode.
 */
export const INVALID_MEMBER = ", char()";

/** Whether a CHECK constraint represents its column's ENUM type. */
export function isOfType({ name }: ColumnText, { text }: Part): boolean {
  const [, column] = VALUES.exec(text) ?? [];
  return column !== undefined && isSame(unquote(column), name);
}

/** Implicit defaults by type name prefix. Text and blob types default to an empty value. */
const VALUE_OF_TYPE: readonly (readonly [RegExp, string | number])[] = [
  [/^(?:datetime|timestamp)/i, "0000-00-00 00:00:00"],
  [/^date/i, "0000-00-00"],
  [/^time/i, "00:00:00"],
  [/^json/i, "null"],
  [/int|dec|num|real|floa|doub|bool|bit|year|fixed/i, 0],
];

/** Returns the value to store in existing rows when a NOT NULL column without a default is added. */
export function fillOf(column: ColumnText): string | number | undefined {
  const { type, parts } = column;
  const has = (kind: Part["kind"]): boolean => parts.some((part) => part.kind === kind);
  if (!has("NOT") || has("DEFAULT") || has("GENERATED") || has("PRIMARY")) return undefined;
  const values = parts.find((part) => isOfType(column, part));
  if (values !== undefined) return VALUES.exec(values.text)![2]!.replaceAll("''", "'");
  return VALUE_OF_TYPE.find(([pattern]) => pattern.test(type))?.[1] ?? "";
}
