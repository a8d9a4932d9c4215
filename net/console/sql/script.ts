import { statementsOf, type StatementText } from "../../../core/sql_text/statements.ts";

export interface ScriptStatement extends StatementText {
  /** The offset of the statement's first character in the script. */
  readonly start: number;
}

/** Splits a script into statements with their offsets. */
export function statementsIn(text: string): ScriptStatement[] {
  return Array.from(statementsOf(text), (statement) => {
    // Only whitespace and a semicolon lie between the statement's text and `end`.
    const start = text.lastIndexOf(statement.text, statement.end - statement.text.length);
    return { ...statement, start };
  });
}

/**
 * Whether the script has more than one statement. The scan stops at the second statement, because the script
 * may be long and this function runs on every keystroke.
 */
export function hasSeveral(text: string): boolean {
  const statements = statementsOf(text);
  statements.next();
  return statements.next().done !== true;
}

/**
 * Returns the last statement that starts at or before the position. If the position precedes all statements,
 * returns the first one.
 */
export function statementAt(
  statements: readonly ScriptStatement[],
  position: number,
): ScriptStatement | undefined {
  return statements.findLast(({ start }) => start <= position) ?? statements[0];
}

/** Returns the selected statements. If no statement is selected, returns the statement at the cursor. */
export function selectedStatements(
  text: string,
  { from, to }: { readonly from: number; readonly to: number },
): ScriptStatement[] {
  const marked = statementsIn(text.slice(from, to)).map((each) => ({ ...each, start: each.start + from }));
  const current = statementAt(statementsIn(text), from);
  return marked.length > 0 || current === undefined ? marked : [current];
}
