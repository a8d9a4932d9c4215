import { LineEndings } from "../../../core/sql_text/line_endings.ts";
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { UsageError } from "../../common/usage_error.ts";
import { randomUpTo, statementFields, withCommas, type Workload } from "./workload.ts";

/** Returns a workload in which each request runs all statements as one transaction. Throws UsageError. */
export function customWorkload(scripts: readonly string[], randomMax: number): Workload {
  const statements = scripts.flatMap((script) => [...statementsOf(new LineEndings().convert(script, true))]);
  if (statements.length === 0) {
    throw new UsageError("Cannot run the benchmark: the SQL contains no statement");
  }
  const control = statements.find(({ kind }) => /^(begin|commit|rollback)/.test(kind));
  if (control !== undefined) {
    throw new UsageError(
      `Cannot use "${control.text}": the statements already run as one transaction; remove it`,
    );
  }
  const names = [...new Set(statements.flatMap(({ text }) => parametersOf(text)))];
  const parts = statements.map(({ text }) =>
    statementFields(text, Object.fromEntries(parametersOf(text).map((name) => [name, names.indexOf(name)])))
  );
  const isWrite = statements.some(({ kind }) => kind !== "read");
  let sequence = 0;
  const nextValues = (): number[] =>
    names.map((name) => name === ":sequence" ? ++sequence : randomUpTo(randomMax));
  if (parts.length === 1) {
    return [{ route: isWrite ? "execute" : "query", fields: parts[0]!, isWrite, nextValues }];
  }
  const fields = ['"statements":[', ...withCommas(parts.map((part) => ["{", ...part, "}"])), "]"];
  return [{ route: "batch", fields, isWrite, nextValues }];
}

function parametersOf(sql: string): string[] {
  const names = [...tokensOf(sql)].map(({ text }) => text).filter((text) => /^[?:@$]/.test(text));
  const unknown = names.find((name) => !/^:(sequence|random\d*)$/.test(name));
  if (unknown === undefined) return names;
  throw new UsageError(`Cannot bind the parameter ${unknown}: use :sequence, :random, :random2 and so on`);
}
