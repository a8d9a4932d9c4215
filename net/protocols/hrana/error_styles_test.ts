import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SettingsNode } from "../../../tests/support/settings_node.ts";
import { compatibilityWrites } from "../../../core/base/tables/compatibility_table.ts";
import { CompatibilitySettings } from "../../server/sessions/compatibility.ts";
import { errorStyleOf } from "./error_styles.ts";
import { toHranaError } from "./errors.ts";

const CONFLICT = new NodeError("transaction_conflict", "Another write came first", { sqlite_code: 517 });
const mismatch = (reason: string) => new NodeError("parameter_mismatch", `Cannot bind: ${reason}`);

function open() {
  const node = new SettingsNode();
  node.apply(compatibilityWrites("app", { libsqlErrors: "libsql" }));
  const styled = errorStyleOf(new CompatibilitySettings(node, new ManualClock()), "app");
  return { node, styled, [Symbol.dispose]: () => node.close() };
}

Deno.test("errorStyleOf() uses the libSQL server's words for conflicts, arguments and positions", async () => {
  using fixture = open();
  const wording = async (error: NodeError, sql = ""): Promise<string> => {
    const { code, message } = toHranaError(await fixture.styled(error, sql));
    return `${code}: ${message.replace(/^.*?: /, "")}`;
  };
  const details = { sqlite_code: 1, sql_offset: 13 };
  const syntax = new NodeError("sql_error", 'Cannot run the statement: near "FROM": syntax error', details);
  deepStrictEqual([
    await wording(CONFLICT),
    await wording(mismatch("it has 1 parameters, 3 values were given")),
    await wording(mismatch("it has 3 parameters, 1 values were given")),
    await wording(syntax, "SELECT 'é',\nFROM t"),
  ], [
    "SQLITE_BUSY: Another write came first",
    "ARGS_INVALID: too many parameters, expected 1 found 3",
    "ARGS_INVALID: value for parameter 2 not found",
    "SQL_PARSE_ERROR: syntax error around L2:5: `FROM`",
  ]);
});

Deno.test("errorStyleOf() keeps an error that it cannot style, also if the settings are unreadable", async () => {
  using fixture = open();
  for (const error of [new TypeError("a defect"), new NodeError("no_leader", "No leader is known")]) {
    strictEqual(await fixture.styled(error, ""), error);
  }
  deepStrictEqual(fixture.node.queries, [], "an outage's errors must not wait for the settings");
  fixture.node.failure = new NodeError("timeout", "late");
  strictEqual(await fixture.styled(CONFLICT, ""), CONFLICT);
});
