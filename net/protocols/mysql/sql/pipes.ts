/**
 * `||` concatenated strings up to release 0.3, and means OR since 0.4. If a cluster's last release is unknown, the
 * operands show which meaning a statement was written for.
 */
import { MysqlFailure } from "../failure.ts";
import { warn } from "../values/assignment.ts";
import { BOOLEAN, TEXT } from "../values/types.ts";
import type { Value } from "./expressions/value.ts";
import type { Statement } from "./grammar/statement.ts";
import type { SqlWriter } from "./sql_writer.ts";
import { HAS_CHOSEN_PIPES } from "./system_variables.ts";

/** The operator that `||` is parsed as. */
export type Pipes = "||" | "OR" | "EITHER";

const AMBIGUOUS =
  "|| is ambiguous here: it concatenated up to walraft 0.3 and means OR since 0.4, and this " +
  "cluster's last release is unknown. Use CONCAT() or OR, set sql_mode, or run walraft compat with " +
  "--release 0.3, --release 0.4 or --mysql-sql-mode";

export function hasUndecidedPipes(writer: SqlWriter): boolean {
  const { statement: { tokens, textOf }, facts } = writer;
  return writer.release === "unknown" && !writer.isSqliteDialect && writer.pipes === "||" &&
    facts.variable(HAS_CHOSEN_PIPES) === 0 &&
    textOf(tokens[0]?.start ?? 0, tokens.at(-1)?.end ?? 0).includes("||");
}

/**
 * Decides what `||` means in the writer's statement.
 * @param trial a second writer for the same statement, whose SQL is discarded
 * @throws MysqlFailure if the statement is a write that makes sense with both meanings
 */
export function decidePipes(writer: SqlWriter, trial: SqlWriter, write: (writer: SqlWriter) => void): void {
  trial.pipes = "EITHER";
  try {
    write(trial);
  } catch (error) {
    // A statement such as `a BETWEEN b || c AND d` is valid only with concatenation.
    if (!(error instanceof MysqlFailure)) throw error;
  }
  const [meaning = "||", other] = new Set(trial.pipeMeanings);
  if (meaning !== "EITHER" && other === undefined) writer.pipes = meaning;
  else if (isWrite(writer.statement)) throw new MysqlFailure(1235, "42000", AMBIGUOUS);
  else warn(writer.warnings, 1235, AMBIGUOUS);
}

/** Records the meaning of one chain of `||`: concatenation if it has a string, and OR if it has only conditions. */
export function eitherPipes(trial: SqlWriter, operands: readonly Value[]): Value {
  const isOr = operands.every(({ type }) => type.kind === "integer" && type.isBoolean === true);
  const hasString = operands.some(({ type }) => type.kind === "text" || type.kind === "binary");
  // The statement is translated again when the types of its parameters are known.
  const isEarly = operands.some(({ type, parameter }) => parameter !== undefined && type.kind === "unknown");
  if (!isEarly) trial.pipeMeanings.push(isOr ? "OR" : hasString ? "||" : "EITHER");
  return { sql: "NULL", type: isOr ? BOOLEAN : TEXT };
}

function isWrite({ tokens }: Statement): boolean {
  const verb = tokens[0]!.word === "WITH"
    ? tokens.find(({ word }) => /^(?:SELECT|INSERT|REPLACE|UPDATE|DELETE)$/.test(word))
    : tokens[0];
  return /^(?:INSERT|REPLACE|UPDATE|DELETE|CREATE|ALTER|CALL)$/.test(verb?.word ?? "");
}
