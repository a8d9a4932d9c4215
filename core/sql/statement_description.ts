import { isCall, parseCall } from "../sql_text/call_statement.ts";
import type { SqlWithOptions } from "../sql_text/statement_options.ts";
import type { ResultColumn } from "./results/result_writer.ts";
import type { CompiledStatement } from "./compiled_statement.ts";
import type { ResponseTarget } from "./results/result_encoder.ts";
import type { SqlSession } from "./sql_session.ts";
import type { EncodedFields } from "./values.ts";
import { tokensOf } from "../sql_text/sql_tokens.ts";

const COLUMNS: readonly ResultColumn[] = ["part", "name", "detail"].map((name) => ({
  name,
  declaredType: undefined,
}));
const UTF8 = new TextEncoder();

/**
 * Describes a statement's parameters and columns without running it. The description is an ordinary result
 * set, so it needs no special transport:
 *
 * | part | name | detail |
 * | --- | --- | --- |
 * | `statement` | 1 if read-only | 1 if EXPLAIN |
 * | `parameter` | name with prefix, or NULL for `?` | NULL |
 * | `column` | column name | declared type, or NULL |
 */
export function describeStatement(
  session: SqlSession,
  statement: SqlWithOptions,
  target: ResponseTarget,
): EncodedFields {
  const { sql } = statement;
  if (!isCall(sql)) {
    return session.use(statement, (compiled) => describe(compiled, compiled.isReadOnly, target));
  }
  // Describe a CALL by compiling its argument, which contains all of its parameters. Report the CALL as a
  // write, because only the module knows whether the procedure is read-only.
  const argument = parseCall(sql)?.argument ?? "()";
  const row = `SELECT ${/^\(\s*\)$/.test(argument) ? "NULL" : argument} AS result, NULL AS printed`;
  return session.use({ sql: row }, (compiled) => describe(compiled, false, target));
}

function describe(
  compiled: CompiledStatement,
  isReadOnly: boolean,
  target: ResponseTarget,
): EncodedFields {
  const { writer, format } = target;
  const { sql, engine } = compiled;
  const text = (value: string | undefined): void => {
    if (value === undefined) writer.null();
    else writer.text(UTF8.encode(value));
  };
  writer.beginRows(COLUMNS);
  writer.startRow();
  text("statement");
  writer.integer(isReadOnly ? 1 : 0);
  writer.integer(engine.isExplain ? 1 : 0);
  // The rewrite of a vector search numbers anonymous parameters, which must still be reported without a name.
  const numbered = new Set(
    /\?\d/.test(sql) ? tokensOf(sql).map(({ text }) => text).filter((text) => /^\?\d/.test(text)) : [],
  );
  for (let parameter = 0; parameter < engine.parameterCount; parameter += 1) {
    writer.startRow();
    text("parameter");
    const name = engine.parameterName(parameter);
    text(/^[^?]/.test(name) || numbered.has(name) ? name : undefined);
    writer.null();
  }
  const columns = compiled.columns();
  for (const { name, declaredType } of columns) {
    writer.startRow();
    text("column");
    text(name);
    text(declaredType);
  }
  writer.endRows();
  const rowCount = 1 + engine.parameterCount + columns.length;
  return { format, ...writer.take(), outcome: { rowCount, changes: 0, lastInsertRowid: 0 } };
}
