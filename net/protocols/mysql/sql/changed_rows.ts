import type { SqlParameter } from "../../../../core/sql/values.ts";
import { positionOf, positionOfAny, splitList } from "./top_level.ts";

export interface Update {
  readonly text: string;
  readonly parameters: readonly SqlParameter[];
}

const AFTER_SET = new Set(["WHERE", "RETURNING", "FROM"]);
const STRING = /^'(?:[^']|'')*'$/;
/**
 * Literals longer than this become parameters, so that they are sent only once even though the rewrite
 * repeats them.
 */
const LITERAL_LENGTH_MAX = 64;

/**
 * Rewrites an UPDATE to skip rows that already have the new values, because MySQL does not count those rows.
 * @param update the statement in SQLite syntax
 */
export function changesOnly(update: Update): Update {
  const { text } = update;
  const start = positionOf("SET", text) + "SET".length;
  const rest = text.slice(start);
  const end = positionOfAny(AFTER_SET, rest) ?? rest.length;
  const where = rest.slice(end + "WHERE".length);
  // Skip the rewrite if the columns could belong to several tables, or if the rewrite would make a subquery
  // run twice.
  const isPlain = /^(?:WHERE|$)/i.test(rest.slice(end, end + "WHERE".length)) &&
    positionOf("RETURNING", where) < 0 && !/\bSELECT\b/i.test(rest.slice(0, end));
  if (!isPlain) return update;
  const parameters = [...update.parameters];
  const differs: string[] = [];
  const set = splitList(rest.slice(0, end)).map((part) => {
    const sign = part.indexOf("=");
    const column = part.slice(0, sign).trim();
    let value = part.slice(sign + 1).trim();
    if (value.length > LITERAL_LENGTH_MAX && STRING.test(value)) {
      value = `?${parameters.push(value.slice(1, -1).replaceAll("''", "'"))}`;
    }
    // The unary plus removes the value's affinity, so the value is compared as the column would store it.
    differs.push(`${column} COLLATE BINARY IS NOT +(${value})`);
    return `${column} = ${value}`;
  });
  const condition = where === "" ? "" : `(${where.trim()}) AND `;
  return {
    text: `${text.slice(0, start)} ${set.join(", ")} WHERE ${condition}(${differs.join(" OR ")})`,
    parameters,
  };
}
