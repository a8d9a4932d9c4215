/** Describes where a script stopped, and what it had committed by then. */
import { formatNumberOf } from "../parts/format.ts";
import type { Outcome } from "../parts/lost_writes.ts";
import type { ScriptError } from "./run_script.ts";
import type { ScriptStatement } from "./script.ts";

/** Enough to tell apart statements on one line, while keeping the message short. */
const EXCERPT_LENGTH_MAX = 80;

/**
 * @param script the editor's text when the script started
 * @param hasSeveral whether the run had more than one statement
 */
export function describeInterruption(error: ScriptError, script: string, hasSeveral: boolean): string {
  const { statement, committed, inDoubt } = error;
  const lineOf = ({ start }: ScriptStatement) => script.slice(0, start).split("\n").length;
  const sentences = [error.message.replace(/\.?$/, ".")];
  const last = committed.at(-1);
  if (hasSeveral) sentences.push(`The script stopped at line ${lineOf(statement)}: ${excerptOf(statement)}`);
  if (last !== undefined) {
    sentences.push(
      `${formatNumberOf(committed.length, "statement")} committed, the last on line ${lineOf(last)}.`,
    );
  }
  if (inDoubt[0] !== undefined) {
    const subject = inDoubt.length > 1 ? "transaction" : "statement";
    sentences.push(
      `The ${subject} at line ${lineOf(inDoubt[0])} may have committed; check before you run it again.`,
    );
  } else if (hasSeveral) {
    sentences.push(last === undefined ? "Nothing was committed." : "Nothing after that was committed.");
  }
  return sentences.length === 1 ? error.message : sentences.join("\n");
}

/** Explains why a run was withheld after the previous one lost the response to a write. */
export function describeLostWrite({ committed, inDoubt }: ScriptError, outcome: Outcome): string {
  const subject = inDoubt.length > 1 ? "transaction that begins with" : "statement";
  const result = {
    committed: "did commit",
    unknown: "may have committed",
    not_done: `committed ${formatNumberOf(committed.length, "statement")}, but not`,
  }[outcome];
  return `Nothing was run, because the previous run ${result} the ${subject} ${excerptOf(inDoubt[0]!)}\n` +
    "If you run the same statements now, they will be repeated.";
}

function excerptOf({ text }: ScriptStatement): string {
  const excerpt = text.slice(0, EXCERPT_LENGTH_MAX).replace(/\s+/g, " ");
  return text.length > EXCERPT_LENGTH_MAX ? `${excerpt}…` : excerpt;
}
