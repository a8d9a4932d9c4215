import { deepStrictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { asServerError } from "./server_errors.ts";
import { toHranaError } from "./errors.ts";

const CONFLICT = new NodeError("transaction_conflict", "Another write came first", { sqlite_code: 517 });
const mismatch = (reason: string) => new NodeError("parameter_mismatch", `Cannot bind: ${reason}`);

Deno.test("asServerError() uses the libSQL server's words for conflicts, arguments and positions", () => {
  const wording = (error: NodeError, sql = ""): string => {
    const { code, message } = toHranaError(asServerError(error, sql));
    return `${code}: ${message.replace(/^.*?: /, "")}`;
  };
  const details = { sqlite_code: 1, sql_offset: 13 };
  const syntax = new NodeError("sql_error", 'Cannot run the statement: near "FROM": syntax error', details);
  deepStrictEqual([
    wording(CONFLICT),
    wording(mismatch("it has 1 parameters, 3 values were given")),
    wording(mismatch("it has 3 parameters, 1 values were given")),
    wording(syntax, "SELECT 'é',\nFROM t"),
  ], [
    "SQLITE_BUSY: Another write came first",
    "ARGS_INVALID: too many parameters, expected 1 found 3",
    "ARGS_INVALID: value for parameter 2 not found",
    "SQL_PARSE_ERROR: syntax error around L2:5: `FROM`",
  ]);
});

Deno.test("an error that only walraft has keeps its code, and says whether a retry is safe", () => {
  const errors = [CONFLICT, new NodeError("no_leader", "none"), new NodeError("commit_unknown", "lost")];
  deepStrictEqual(
    errors.map((each) => toHranaError(asServerError(each, ""))).map(({ code, error }) => [
      code,
      error.retry,
      error.may_have_committed,
    ]),
    [["SQLITE_BUSY", "safe", false], ["NO_LEADER", "safe", false], ["COMMIT_UNKNOWN", "with_key", true]],
  );
});
