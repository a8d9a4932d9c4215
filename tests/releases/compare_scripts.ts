/** Runs the script tester's generated scripts on a release and on the present code. */
import { type Run, runScript, shrink } from "../scripts/compare.ts";
import { adapt, ENTRY_NAMES, type EntryName } from "../scripts/entries.ts";
import { generateScript } from "../scripts/generate.ts";
import { type Script, statementsIn, textOf } from "../scripts/script.ts";
import { type Failure, judge, type Verdict } from "../scripts/verdict.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { Corrections } from "./announced.ts";
import type { Versions } from "./release_node.ts";

/** Shrinking takes far longer than finding a difference. */
const SHRINKS_MAX = 3;

/**
 * Runs each script through one entry point, in turn.
 * @returns a description of each difference that is not a listed correction
 */
export async function compareScripts(versions: Versions, seed: number, count: number): Promise<string[]> {
  const { release, present } = versions;
  const corrections = new Corrections();
  const random = new SeededRandom(seed);
  const differences: string[] = [];
  for (let i = 0; i < count; i++) {
    const entry = ENTRY_NAMES[i % ENTRY_NAMES.length]!;
    const verdictOf = async (script: Script): Promise<Verdict> => {
      if (statementsIn(script).length === 0) return "equal";
      const runs = await Promise.all([runScript(release, entry, script), runScript(present, entry, script)]);
      return judgeRuns(corrections, entry, script, ...runs);
    };
    const whole = adapt(entry, generateScript(random));
    const verdict = await verdictOf(whole);
    if (typeof verdict === "string") continue;
    const found = { ...verdict, script: whole };
    const { kind, script, expected, actual } = differences.length < SHRINKS_MAX
      ? await shrink(found, verdictOf)
      : found;
    differences.push(
      [`${kind} in ${entry}`, ...script, `-- release: ${expected}`, `-- walraft: ${actual}`].join("\n  "),
    );
  }
  return differences;
}

/** A difference is a correction only if it is listed, SQLite disagreed with the release, and it agrees now. */
export function judgeRuns(
  corrections: Corrections,
  entry: EntryName,
  script: Script,
  before: Run,
  now: Run,
): Verdict {
  const difference = differenceOf(before, now);
  if (difference === undefined) return "equal";
  if (!corrections.namesScript(entry, textOf(script))) return difference;
  const [old, present] = [before, now].map(({ result, state }) =>
    judge(entry, statementsIn(script), result, state)
  );
  const mayDiffer = old !== "equal" ||
    (present !== "equal" && corrections.mayRejectScript(entry, textOf(script)));
  return mayDiffer && typeof present === "string" ? "documented" : difference;
}

/** Compares which statements fail, their output and the final rows. Error messages may change between releases. */
function differenceOf(before: Run, now: Run): Failure | undefined {
  const [old, present] = [[before.result].flat(), [now.result].flat()];
  for (let at = 0; at < Math.max(old.length, present.length); at++) {
    const [was, is] = [old[at], present[at]];
    if ((was?.error === undefined) !== (is?.error === undefined)) {
      const kind = is?.error === undefined ? "missing error" : "unexpected error";
      return { kind, expected: was?.error?.trim() ?? "success", actual: is?.error?.trim() ?? "success" };
    }
    // The shell's output files are listed in no particular order.
    const [expected, actual] = [was, is].map((result) =>
      result === undefined ? "not run" : (result.output ?? []).toSorted(byFile).join(" ")
    ) as [string, string];
    if (expected !== actual) return { kind: "wrong output", expected, actual };
  }
  return before.state === now.state
    ? undefined
    : { kind: "wrong rows", expected: before.state, actual: now.state };
}

function byFile(a: string, b: string): number {
  return a.split("<")[0]!.localeCompare(b.split("<")[0]!);
}
