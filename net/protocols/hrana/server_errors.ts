/** Gives a statement's error the code and message that the libSQL server sends for it. */
import { NodeError } from "../../../core/base/errors.ts";
import { errorPlace } from "../../common/error_position.ts";
import { BAD_REQUESTS, type HranaError, HranaFailure, toHranaError } from "./errors.ts";

type Wording = Pick<HranaError, "code" | "message">;

/**
 * walraft's own client reads the `error` field, which stays the same. If the whole request fails, the service throws
 * the `cause` instead, because only a NodeError can be passed between nodes.
 * @param sql the statement that failed, or undefined if it was only described
 */
export function asServerError(error: unknown, sql: string | undefined): unknown {
  const wording = error instanceof NodeError ? serverWording(error, sql) : undefined;
  if (wording === undefined) return error;
  return new HranaFailure({ ...toHranaError(error), ...wording }, { cause: error });
}

const REQUEST_ERRORS: readonly (readonly [reason: string, Wording])[] = [
  [BAD_REQUESTS.noStatement, {
    code: "SQL_NO_STATEMENT",
    message: "SQL string does not contain any statement",
  }],
  [BAD_REQUESTS.manyStatements, {
    code: "SQL_MANY_STATEMENTS",
    message: "SQL string contains more than one statement",
  }],
  [BAD_REQUESTS.mixedArguments, {
    code: "ARGS_BOTH_POSITIONAL_AND_NAMED",
    message: "Specifying both positional and named arguments is not supported",
  }],
];

/** Returns undefined if the libSQL server has no such error. */
function serverWording(error: NodeError, sql: string | undefined): Wording | undefined {
  const { code, message } = toHranaError(error);
  switch (error.code) {
    case "bad_request":
      return REQUEST_ERRORS.find(([reason]) => message.endsWith(reason))?.[1];
    case "parameter_mismatch":
      return {
        code: "ARGS_INVALID",
        message: `Arguments do not match SQL parameters: ${mismatchOf(message)}`,
      };
    case "database_not_found": {
      const reason = /no such table: .*/s.exec(message)?.[0];
      return reason === undefined
        ? undefined
        : { code: "SQLITE_UNKNOWN", message: `SQLite error: ${reason}` };
    }
    case "sql_error":
      return code === "SQLITE_ERROR" ? sqlErrorOf(message, error.details.sql_offset, sql) : undefined;
    default:
      return undefined;
  }
}

function mismatchOf(message: string): string {
  const [, expected, given] =
    /it has (\d+) parameters, (\d+) values were given$/.exec(message)?.map(Number) ?? [];
  if (given! > expected!) return `too many parameters, expected ${expected} found ${given}`;
  const missing = given === undefined ? /no value was given for (.*)/s.exec(message)?.[1] : given + 1;
  return missing === undefined ? message.replace(/^.*?: /, "") : `value for parameter ${missing} not found`;
}

/** The libSQL server parses a statement itself before it runs it, but not before it describes it. */
function sqlErrorOf(message: string, offset: number | undefined, sql: string | undefined): Wording {
  const reason = message.replace(/^SQLite error: /, "");
  const unparsed = sql === undefined ? undefined : parseErrorOf(reason, offset, sql);
  if (unparsed !== undefined) {
    return { code: "SQL_PARSE_ERROR", message: `SQL string could not be parsed: ${unparsed}` };
  }
  if (offset === undefined) return { code: "SQLITE_UNKNOWN", message };
  return { code: "SQL_INPUT_ERROR", message: `SQL input error: ${reason} (at offset ${offset})` };
}

/** The reported position is the character after the token. */
function parseErrorOf(reason: string, offset: number | undefined, sql: string): string | undefined {
  const token = /^near "(.*)": syntax error$/s.exec(reason)?.[1];
  if (token === undefined && reason !== "incomplete input") return undefined;
  const lines = sql.slice(0, (errorPlace(sql, reason, offset) ?? 0) + (token?.length ?? 0)).split("\n");
  const [line, column] = [lines.length, lines.at(-1)!.length + 1];
  return token === undefined
    ? `unexpected end of input at (${line}, ${column})`
    : `syntax error around L${line}:${column}: \`${token}\``;
}
