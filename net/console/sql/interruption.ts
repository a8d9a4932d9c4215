/** Describes where a script stopped, and what it had committed by then. */
import { formatNumberOf } from "../parts/format.ts";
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

function excerptOf({ text }: ScriptStatement): string {
  const excerpt = text.slice(0, EXCERPT_LENGTH_MAX).replace(/\s+/g, " ");
  return text.length > EXCERPT_LENGTH_MAX ? `${excerpt}…` : excerpt;
}
