import { DELIBERATE } from "../../base/failures/deliberate_errors.ts";
import { ERROR_CODES, type ErrorCode, type ErrorRecord } from "../../base/errors.ts";

/** An error whose message quotes no values. */
export interface ErrorSummary {
  readonly code: ErrorCode;
  readonly message: string;
  /** See `isUnexpected`. */
  readonly isUnexpected?: boolean;
}

const MESSAGE_LENGTH_MAX = 200;
const NAME = String.raw`[\p{L}_][\p{L}\d_.]*`;
/** These quote names only if compilation failed. At run time, FTS5 reports a search term as "no such column". */
const COMPILE_ERROR = new RegExp(
  `^(?:(?:no such (?:table|column|function|index|view|trigger|module)|(?:ambiguous|duplicate) column name): ${NAME}|` +
    `table ${NAME} has no column named ${NAME}|(?:table|index|view|trigger) ${NAME} already exists|` +
    String.raw`\d+ values for \d+ columns|wrong number of arguments to function \w+\(\))$`,
  "u",
);
const CONSTRAINT_ERROR = new RegExp(
  `^(?:(?:UNIQUE|NOT NULL|CHECK|FOREIGN KEY) constraint failed(?:: ${NAME}(?:, ${NAME})*$)?|` +
    `cannot store [A-Z]+ value in [A-Z]+ column ${NAME}$)`,
  "u",
);
/** Phrases that are kept without the text around them. */
const PHRASE = new RegExp(
  "(?:fts5: )?syntax error|unrecognized token|incomplete input|unterminated string|malformed JSON|bad JSON path|" +
    "no such (?:table|column|procedure)|datatype mismatch|integer overflow|string or blob too big|already exists|" +
    "timed out while waiting for (?:the write lock|an executor)|the SQL contains several statements",
);
/** Captures the fixed parts of QuickJS's common errors. A property name is omitted, because it can be a value. */
const SCRIPT_ERROR =
  /(cannot (?:read|set) property)(?: '.{0,200}')?( of (?:undefined|null))|(not (?:a function|iterable|defined))/;
/** SQLITE_CONSTRAINT_TRIGGER. The message is any text that the trigger passed to RAISE. */
const RAISED = 1811;
/** These errors are the caller's mistake, unless a procedure's own statement caused them. */
const CALLER_ERRORS: readonly ErrorCode[] = [
  "bad_request",
  "forbidden",
  "not_found",
  "parameter_mismatch",
  "statement_refused",
];

/**
 * Keeps only the parts of a message that are known to contain no values.
 * @param cause the summary of the statement error that a procedure rethrew
 */
export function summarizeError(
  error: ErrorRecord,
  isCompileError = false,
  cause?: ErrorSummary,
): ErrorSummary {
  const [, place] = /\(([\w./-]+:\d+)\)$/.exec(error.message) ?? [];
  const suffix = place !== undefined && error.details.thrown?.stack?.includes(place) ? ` (${place})` : "";
  const message = (cause?.message ?? safeMessage(error, isCompileError)) + suffix;
  return {
    code: error.code,
    message: message.slice(0, MESSAGE_LENGTH_MAX),
    isUnexpected: isUnexpected(error),
  };
}

function safeMessage({ code, message, details }: ErrorRecord, isCompileError: boolean): string {
  if (code === "procedure_failed") {
    const { name = "", message: expected } = details.thrown ?? {};
    if (expected !== undefined) return DELIBERATE.thrown;
    const reason = SCRIPT_ERROR.exec(message)?.slice(1).join("");
    return `The procedure threw ${/^[A-Za-z]*Error$/.test(name) ? name : "an error"}${
      reason ? `: ${reason}` : ""
    }`;
  }
  if (details.sqlite_code === RAISED) return DELIBERATE.raised;
  if (details.limit !== undefined) return `The limit ${details.limit.name} was exceeded`;
  const text = message.replace(/^Cannot run the statement: /, "");
  const allowed = code === "constraint_failed"
    ? CONSTRAINT_ERROR
    : isCompileError
    ? COMPILE_ERROR
    : undefined;
  return (allowed?.exec(text) ?? PHRASE.exec(text))?.[0] ?? ERROR_CODES[code].meaning;
}

/**
 * Whether a call's error indicates a fault in the procedure. Deliberate rejections (`ProcedureError` or a trigger's
 * `RAISE`), cancellations, temporary failures and the caller's mistakes do not.
 */
export function isUnexpected({ code, details: { thrown, sqlite_code } }: ErrorRecord): boolean {
  if (thrown?.message !== undefined || sqlite_code === RAISED) return false;
  if (CALLER_ERRORS.includes(code)) return thrown !== undefined;
  return code !== "cancelled" && ERROR_CODES[code].retry === "never";
}
