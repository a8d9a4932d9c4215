import { statementsOf, type StatementText } from "../../common/sql_text.ts";

export interface ScriptStatement extends StatementText {
  /** Position of its first character in the whole text. */
  readonly start: number;
}

/** The statements of a text, and where each of them begins. */
export function statementsIn(text: string): ScriptStatement[] {
  return Array.from(statementsOf(text), (statement) => {
    // Behind a statement there are only spaces and its semicolon.
    const start = text.lastIndexOf(statement.text, statement.end - statement.text.length);
    return { ...statement, start };
  });
}

/** Looks at no more than it must: the text may be long, and changes with each key. */
export function hasSeveral(text: string): boolean {
  const statements = statementsOf(text);
  statements.next();
  return statements.next().done !== true;
}

/** The one that the position is in, or else the last one before it, or else the first one. */
export function statementAt(
  statements: readonly ScriptStatement[],
  position: number,
): ScriptStatement | undefined {
  return statements.findLast(({ start }) => start <= position) ?? statements[0];
}

/** What is to run: the statements that are marked, else the one at the cursor. */
export function selectedStatements(
  text: string,
  { from, to }: { readonly from: number; readonly to: number },
): ScriptStatement[] {
  const marked = statementsIn(text.slice(from, to)).map((each) => ({ ...each, start: each.start + from }));
  const current = statementAt(statementsIn(text), from);
  return marked.length > 0 || current === undefined ? marked : [current];
}
