/** Builds the SQL with which a vector index rejects the values that a search could not read. */
import type { AddedFunction } from "../engine.ts";
import { ELEMENT_BYTES, NUMBER_LENGTH_MAX, VectorError } from "./vector_values.ts";

const PREFIX = "vector index(insert): ";

/** Passes a message to `instr`, which returns NULL in stock SQLite. A node's version raises the message. */
export const REPORTING_CHECK = `instr(NULL, printf('${PREFIX}`;

/** Indexes of 0.13.0 and earlier may call this function instead. SQLite 3.54 and later cannot open a schema that does. */
export const FORMER_REPORT_NAME = "sqlite_log";
export const FORMER_CHECK = `${FORMER_REPORT_NAME}(1, printf('${PREFIX}`;
/** A condition that selects those indexes from `sqlite_schema`. */
export const WITH_FORMER_CHECK = `type = 'index' AND instr(sql, '${FORMER_CHECK.replace("'", "''")}')`;

/** Whether the second argument of either function is a vector index's message. */
export function isRejection(message: unknown): message is string {
  return typeof message === "string" && message.startsWith(PREFIX);
}

/** Replaces `sqlite_log`, and turns a vector index's message into the statement's error. */
export const REPORT_REJECTION: AddedFunction = {
  isDeterministic: true,
  isAllowedInSchema: true,
  place: "executor",
  argumentCount: 2,
  run([, message]) {
    if (isRejection(message)) throw new VectorError(message);
    return null;
  },
};

/**
 * Returns an expression that fails for an invalid vector in a row that meets `condition`, and is NULL otherwise.
 *
 * An index cannot use RAISE, and SQLite 3.40 rejects JSON functions in an untrusted schema. The expression
 * therefore reports its message and then causes an integer overflow, which is the error that stock SQLite reports.
 */
export function vectorCheck(column: string, dimensions: number, condition: string): string {
  const length = `CASE typeof(${column}) WHEN 'blob' THEN length(${column}) / ${ELEMENT_BYTES}.0 ` +
    `ELSE length(${column}) - length(replace(${column}, ',', '')) + 1 END`;
  const fail = (format: string, value: string): string =>
    `abs(coalesce(${REPORTING_CHECK}${format}', ${value})), 1 << 63))`;
  const wrongLength = fail(`dimensions are different: %g != ${dimensions}`, length);
  const wrongText = fail("invalid vector %!.60Q, expected numbers in brackets such as [1,2.5]", column);
  return `CASE WHEN (${condition}) THEN CASE WHEN ${length} <> ${dimensions} THEN ${wrongLength} ` +
    `WHEN typeof(${column}) <> 'blob' AND (${isMalformed(column)}) THEN ${wrongText} END END`;
}

/** Returns a condition that is true for the text that `toVector` rejects. */
function isMalformed(column: string): string {
  const without = (text: string, parts: readonly string[]): string =>
    parts.reduce((rest, part) => `replace(${rest}, ${part}, '')`, text);
  const text = without(column, [9, 10, 11, 12, 13, 32].map((code) => `char(${code})`));
  const punctuation = without(`lower(${text})`, [..."0123456789", "'+'", "'-'"]);
  return [
    `${text} NOT GLOB '[[]*]'`,
    // A character that no number has.
    `${text} GLOB '?*[^0-9.eE,+-]?*'`,
    // An empty number, mantissa or exponent.
    `${text} GLOB '*[[,eE+-][],eE]*'`,
    // A sign that begins neither a number nor an exponent.
    `${text} GLOB '*[^[,eE][+-]*'`,
    // A decimal point without a digit.
    `${text} GLOB '*[^0-9].[^0-9]*'`,
    // A second decimal point or exponent, or a decimal point in an exponent.
    `replace(${punctuation}, 'ee', '..') GLOB '*[.e].*'`,
    // A number that is too long.
    `${text} GLOB '*[[,]' || replace(hex(zeroblob(${NUMBER_LENGTH_MAX + 1})), '00', '[^],]') || '*'`,
  ].join(" OR ");
}
