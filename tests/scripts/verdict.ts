/**
 * Decides whether a run is correct. It must leave SQLite's rows and output. It may fail only where SQLite fails
 * or `documented.ts` allows, and must then leave the rows of the script up to that statement.
 */
import { CONTROL, CREATES_TEMPORARY, type Difference, DIFFERENCES } from "./documented.ts";
import type { EntryName } from "./entries.ts";
import { NoReference, Reference, type StatementResult, type Step } from "./reference.ts";

/** The result of an entry point that takes a whole script and stops at its first error. */
export interface ScriptResult {
  readonly error: string | undefined;
  /** Undefined if the entry point returns no rows. A redirected line starts with its file's name. */
  readonly output?: readonly string[];
  /** See `ShellInput`. */
  readonly targets?: readonly string[];
  /** The final rows, if the script did not run on the node. */
  readonly state?: string;
}

/** A connection continues after errors, and has a result for each statement. */
export type Result = ScriptResult | StatementResult[];

export interface Failure {
  readonly kind: "unexpected error" | "missing error" | "wrong output" | "wrong rows";
  readonly expected: string;
  readonly actual: string;
}

export type Verdict = "equal" | "documented" | "undecided" | Failure;

/** @param state the rows that the run left */
export function judge(
  entry: EntryName,
  statements: readonly string[],
  result: Result,
  state: string,
): Verdict {
  const allowed = DIFFERENCES.filter(({ entries }) => entries.includes(entry));
  let failure: Verdict | undefined;
  for (const switchesKeys of [false, true]) {
    if (switchesKeys && !statements.some((sql) => sql.startsWith("PRAGMA foreign_keys"))) break;
    using reference = new Reference(switchesKeys);
    try {
      const verdict = Array.isArray(result)
        ? judgeConnection(reference, allowed, statements, result, state)
        : judgeScript(reference, allowed, statements, result, state);
      if (typeof verdict === "string") return switchesKeys && verdict === "equal" ? "documented" : verdict;
      failure ??= verdict;
    } catch (error) {
      if (error instanceof NoReference) return "undecided";
      throw error;
    }
  }
  return failure!;
}

function mismatch(kind: Failure["kind"], expected: string, actual: string): Failure | undefined {
  return expected === actual ? undefined : { kind, expected, actual };
}

function mayIgnore(allowed: readonly Difference[], step: Step, error: string): boolean {
  return allowed.some(({ ignores }) => ignores?.(step, error));
}

function judgeConnection(
  reference: Reference,
  allowed: readonly Difference[],
  statements: readonly string[],
  results: readonly StatementResult[],
  state: string,
): Verdict {
  let verdict: Verdict = "equal";
  /** If a temporary object was rejected, later statements that use its name may fail too. */
  const rejectedNames: string[] = [];
  for (const [i, { error, output }] of results.entries()) {
    const own = reference.step(statements[i]!);
    const step = { ...own, outlivedNames: [...own.outlivedNames, ...rejectedNames] };
    if (error !== undefined && allowed.some(({ rejects }) => rejects?.(step, error, 1))) {
      if (CREATES_TEMPORARY.test(step.sql)) rejectedNames.push(step.sql.split(/\W/)[3] ?? "");
      verdict = "documented";
      continue;
    }
    // DROP may only clear such a name.
    if (step.sql.startsWith("DROP") && step.sql.split(/\W/).some((word) => rejectedNames.includes(word))) {
      return "undecided";
    }
    const expected = reference.run(step.sql);
    if (allowed.some(({ diverges }) => diverges?.(step, expected.error ?? ""))) return "undecided";
    if (error === undefined && expected.error !== undefined && mayIgnore(allowed, step, expected.error)) {
      verdict = "documented";
      continue;
    }
    if ((error === undefined) !== (expected.error === undefined)) {
      const kind = error === undefined ? "missing error" : "unexpected error";
      return {
        kind,
        expected: `${expected.error ?? "success"} (statement ${i + 1})`,
        actual: error ?? "success",
      };
    }
    const failure = mismatch("wrong output", expected.output.join(" "), output.join(" "));
    if (failure !== undefined) return failure;
  }
  return mismatch("wrong rows", reference.finish(), state) ?? verdict;
}

type TracedStep = Step & StatementResult & { readonly isIgnored: boolean };

/** Runs a script up to the first error that cannot be ignored. A step without SQL marks the script's end. */
function trace(
  reference: Reference,
  allowed: readonly Difference[],
  statements: readonly string[],
): TracedStep[] {
  const steps: TracedStep[] = [];
  for (const sql of statements) {
    const step = reference.step(sql);
    const { output, error } = reference.run(sql);
    const isIgnored = error !== undefined && mayIgnore(allowed, step, error);
    steps.push({ ...step, output, error, isIgnored });
    if (error !== undefined && !isIgnored) return steps;
  }
  return [...steps, { ...reference.step(""), output: [], isIgnored: false }];
}

function judgeScript(
  reference: Reference,
  allowed: readonly Difference[],
  statements: readonly string[],
  result: ScriptResult,
  state: string,
): Verdict {
  const steps = trace(reference, allowed, statements);
  const last = steps.at(-1)!;
  const hasContinued = last.error !== undefined && result.error?.includes(last.error) !== true;
  if (hasContinued && allowed.some(({ diverges }) => diverges?.(last, last.error!))) return "undecided";
  if (result.error !== undefined) {
    return judgeStop(reference, allowed, statements, steps, { ...result, error: result.error }, state);
  }
  if (last.error !== undefined) {
    return { kind: "missing error", expected: last.error, actual: "success" };
  }
  return mismatch("wrong rows", reference.finish(), state) ??
    compareOutput(steps, steps.length - 1, result) ??
    (steps.some(({ isIgnored }) => isIgnored) ? "documented" : "equal");
}

/** Looks for a statement at which the script may have failed, and which explains the rows and the output. */
function judgeStop(
  { switchesKeys }: Reference,
  allowed: readonly Difference[],
  statements: readonly string[],
  steps: readonly TracedStep[],
  result: ScriptResult & { readonly error: string },
  state: string,
): Verdict {
  const isAtomic = allowed.some((difference) => difference.isAtomic);
  let first: Failure | undefined;
  for (const [stop, step] of steps.entries()) {
    const isUnfinished = step === steps.at(-1) && step.isInTransaction && /COMMIT|RELEASE/.test(result.error);
    const isShared = isUnfinished || isSameError(step.error, result.error, statements.slice(stop));
    if (!isShared && !allowed.some(({ rejects }) => rejects?.(step, result.error, statements.length))) {
      continue;
    }
    for (let kept = stop; kept >= 0; kept--) {
      const isPossible = isAtomic
        ? kept === 0
        : kept === stop || allowed.some(({ undoes }) => undoes?.(steps.slice(kept, stop + 1)));
      if (!isPossible) continue;
      const failure = mismatch("wrong rows", stateBefore(steps, kept, switchesKeys), state) ??
        compareOutput(steps.slice(0, stop + 1), kept, result);
      if (failure === undefined) return isShared && kept === stop ? "equal" : "documented";
      first ??= { ...failure, actual: `${failure.actual} after ${result.error}` };
    }
  }
  return first ??
    { kind: "unexpected error", expected: steps.at(-1)!.error ?? "success", actual: result.error };
}

/**
 * Whether a message reports SQLite's error. walraft has its own messages for incomplete text and for transaction
 * control, and may find such a mistake in a later statement before it sends the one that fails.
 *
 * @param rest the statement that failed in SQLite, and the ones after it
 */
function isSameError(expected: string | undefined, message: string, rest: readonly string[]): boolean {
  if (expected === undefined) return false;
  if (message.includes(expected)) return true;
  if (/syntax error|incomplete|not closed|unclosed/.test(message) && rest.some((sql) => !/^.*;$/.test(sql))) {
    return true;
  }
  return /BEGIN|COMMIT|ROLLBACK|savepoint|syntax error|(no|a|own) transaction/i.test(message) &&
    rest.some((sql) => CONTROL.test(sql));
}

/** Returns the rows that were committed before a step. */
function stateBefore(steps: readonly Step[], position: number, switchesKeys: boolean): string {
  using reference = new Reference(switchesKeys);
  const end = steps.findLastIndex((step, i) => i <= position && !step.isInTransaction);
  for (const { sql } of steps.slice(0, end)) reference.run(sql);
  return reference.finish();
}

/**
 * Results appear at COMMIT (import-export.md), so the output of an uncommitted statement may be missing.
 *
 * @param kept the number of steps that no failure undid
 */
function compareOutput(
  steps: readonly TracedStep[],
  kept: number,
  { output, targets }: ScriptResult,
): Failure | undefined {
  if (output === undefined) return undefined;
  const expected = steps.flatMap((step, i) => {
    const end = steps.findIndex((later, at) => at > i && !later.isInTransaction);
    const isCommitted = end > 0 && end <= kept && !steps[end - 1]!.sql.startsWith("ROLLBACK");
    return step.output.map((line) => (targets?.[i] ?? "") + line).filter((line) =>
      isCommitted || output.includes(line)
    );
  });
  // Only the order within each file is observable.
  const byFile = (lines: readonly string[]): string =>
    lines.toSorted((a, b) => a.split("<")[0]!.localeCompare(b.split("<")[0]!)).join(" ");
  return mismatch("wrong output", byFile(expected), byFile(output));
}
