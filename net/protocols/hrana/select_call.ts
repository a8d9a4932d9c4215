/**
 * Translates `SELECT call('module.procedure', input)` to `CALL module.procedure(input)`, for clients that parse
 * SQL themselves and reject CALL. The translation precedes routing and authorization, so both forms behave
 * identically. Any other use of `call()` reaches SQLite, which rejects it as an unknown function.
 */
import { keywordOf, type StatementText } from "../../../core/sql_text/statements.ts";
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { plannedStatementsOf } from "../../server/sessions/statement_plan.ts";

/** Matches the statement up to the input, or up to the closing parenthesis if there is no input. */
const HEAD = /^SELECT\s+call\s*\(\s*'([A-Za-z_]\w*\.[A-Za-z_]\w*)'\s*(?:,\s*(?=[^\s)])|(?=\)))/i;

/** Lazily yields a client's statements, with `SELECT call(…)` translated. */
export function* clientStatementsOf(sql: string): Generator<StatementText, undefined> {
  for (const statement of plannedStatementsOf(sql)) yield asCall(statement) ?? statement;
}

function asCall(statement: StatementText): StatementText | undefined {
  const [head, name] = HEAD.exec(statement.text) ?? [];
  if (head === undefined) return undefined;
  const rest = statement.text.slice(head.length);
  const close = tokensOf(rest).find(({ depth }) => depth < 0);
  if (close === undefined || keywordOf(rest.slice(close.end)) !== "") return undefined;
  return { ...statement, kind: "call", keyword: "CALL", text: `CALL ${name}(${rest}` };
}
