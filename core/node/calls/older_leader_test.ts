import { match, strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import { explainCall } from "./older_leader.ts";

const explain = (error: NodeError, ...sql: string[]) =>
  explainCall(error, sql.map((sql) => ({ sql, parameters: [] }))) as NodeError;

Deno.test("explainCall() blames an older leader only if the CALL statement itself has the syntax error", () => {
  const error = new NodeError("sql_error", 'near "CALL": syntax error', { statement_index: 1 });
  match(explain(error, "SELECT 1", "CALL shop.buy()").message, /older version of walraft without procedures/);
  match(explain(error, "CALL shop.buy()").message, /older version of walraft without procedures/);
  strictEqual(explain(error, "CALL shop.buy()", "EXPLAIN CALL shop.buy()"), error);
});

Deno.test("explainCall() recognizes a released leader that does not support plain JSON", () => {
  const message = "Cannot run the statement: (?, 'plain') is no input of a procedure (row value misused): " +
    `put the JSON in quotes, as in CALL orders.buy('{"item":7}')`;
  const error = new NodeError("statement_refused", message);
  match(
    explain(error, "CALL shop.buy(?, 'plain')").message,
    /with plain JSON: the leader runs an older version/,
  );
  strictEqual(explain(error, "CALL shop.buy(1, 2)"), error);
});

Deno.test("explainCall() recognizes a released leader that has no vector search", () => {
  const failure = (reason: string) => new NodeError("sql_error", `Cannot run the statement: ${reason}`);
  for (const name of ["function: vector32", "function: LIBSQL_VECTOR_IDX", "table: vector_top_k"]) {
    const { code, message } = explain(failure(`no such ${name}`), "INSERT …");
    strictEqual(code, "sql_error");
    match(message, new RegExp(`no such ${name}; the leader runs an older version.*finish the upgrade`));
  }
  const unrelated = [
    "no such function: vector_dot",
    "no such table: vector",
    "error in view near: no such table: main.vector_top_k",
    "error in view near: no such function: vector32",
  ];
  for (const error of unrelated.map(failure)) strictEqual(explain(error, "INSERT …"), error);
});
