/** Runs generated scripts through entry points, and shrinks and groups the failures. */
import { type InlineOptions, WireNode } from "../dqlite/wire_node.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { adapt, ENTRIES, type EntryName } from "./entries.ts";
import { generateScript } from "./generate.ts";
import { type Script, statementsIn } from "./script.ts";
import { ScriptNode } from "./script_node.ts";
import type { ScriptTarget } from "./script_target.ts";
import { type Failure, judge, type Result, type Verdict } from "./verdict.ts";

/** The node keeps its Raft log in memory, so it is replaced after this many scripts. */
const SCRIPTS_PER_NODE = 200;
/** Removing adjacent lines together lets a pair such as BEGIN and COMMIT disappear. */
const REMOVED_LINES = [4, 2, 1] as const;

export interface Options {
  /** Chooses between the main thread and the executors. By default, the node decides. */
  readonly inline?: InlineOptions;
  readonly seed: number;
  readonly scripts: number;
  readonly only: readonly EntryName[];
  /** Whether each script runs through only one of the entry points, in turn. */
  readonly spread: boolean;
  /** The maximum number of failures to shrink for each entry point and symptom. */
  readonly shrink: number;
}

export interface Example extends Failure {
  readonly script: Script;
}

export interface Report {
  readonly counts: Record<string, Record<Extract<Verdict, string> | "failed", number>>;
  /** A description of each group of similar failures. */
  readonly failures: readonly string[];
}

export async function compare(options: Options): Promise<Report> {
  const random = new SeededRandom(options.seed);
  const counts: Report["counts"] = {};
  const symptoms = new Map<string, number>();
  const examples: (Example & { entry: EntryName })[] = [];
  for (let left = options.scripts; left > 0; left -= SCRIPTS_PER_NODE) {
    await using node = new ScriptNode(await WireNode.start({}, "sqlite-wasm", options.inline));
    await node.create();
    for (let i = 0; i < Math.min(left, SCRIPTS_PER_NODE); i++) {
      const script = generateScript(random);
      for (const entry of options.spread ? [options.only[(left - i) % options.only.length]!] : options.only) {
        const verdict = await check(node, entry, script);
        counts[entry] ??= { equal: 0, documented: 0, undecided: 0, failed: 0 };
        counts[entry][typeof verdict === "string" ? verdict : "failed"]++;
        if (typeof verdict === "string") continue;
        const symptom = `${entry} ${symptomOf(verdict)}`;
        const seen = symptoms.get(symptom) ?? 0;
        symptoms.set(symptom, seen + 1);
        if (seen < options.shrink) {
          examples.push({
            entry,
            ...await shrink({ ...verdict, script }, (part) => check(node, entry, part)),
          });
        }
      }
    }
  }
  examples.sort((a, b) => a.script.length - b.script.length);
  const failures = [...Map.groupBy(examples, groupOf).values()].map((group) => {
    const { kind, script, expected, actual } = group[0]!;
    const entries = [...new Set(group.map(({ entry }) => entry))].join(", ");
    return [`${kind} in ${entries}`, ...script, `-- SQLite:  ${expected}`, `-- walraft: ${actual.trim()}`]
      .join("\n  ");
  });
  return { counts, failures: failures.sort() };
}

export async function check(node: ScriptNode, entry: EntryName, whole: Script): Promise<Verdict> {
  const script = adapt(entry, whole);
  const statements = statementsIn(script);
  if (statements.length === 0) return "equal";
  const { result, state } = await runScript(node, entry, script);
  return judge(entry, statements, result, state);
}

export interface Run {
  readonly result: Result;
  /** The rows that the script left. */
  readonly state: string;
}

/** Runs a script that was adapted to the entry point, and restores the initial rows. */
export async function runScript(node: ScriptTarget, entry: EntryName, script: Script): Promise<Run> {
  const result = await ENTRIES[entry](node, script).catch((cause) => {
    throw new Error(`Cannot run this script through ${entry}:\n${script.join("\n")}`, { cause });
  });
  const state = ("state" in result ? result.state : undefined) ??
    await node.takeState(script.some((sql) => /CREATE|DROP|ALTER/.test(sql)));
  return { result, state };
}

/** Removes lines for as long as `verdictOf` reports the same symptom. */
export async function shrink(
  example: Example,
  verdictOf: (script: Script) => Promise<Verdict>,
): Promise<Example> {
  let best = example;
  for (const count of REMOVED_LINES) {
    for (let at = best.script.length - count; at >= 0; at = Math.min(at - 1, best.script.length - count)) {
      const script = best.script.toSpliced(at, count);
      const verdict = await verdictOf(script);
      if (typeof verdict !== "string" && symptomOf(verdict) === symptomOf(best)) {
        best = { ...verdict, script };
      }
    }
  }
  return best === example ? best : await shrink(best, verdictOf);
}

/** Returns the kind of failure, with the first lowercase words of its error. */
function symptomOf({ kind, expected, actual }: Failure): string {
  const error = kind === "unexpected error" ? actual : kind === "missing error" ? expected : "";
  return [kind, ...error.match(/\b[a-z]{3,}\b/g)?.slice(0, 8) ?? []].join(" ");
}

/** Groups unexpected errors by their message, and other failures by the features that their scripts use. */
function groupOf(example: Example): string {
  if (example.kind === "unexpected error") return symptomOf(example);
  const features = example.script.join("\n").toLowerCase()
    .match(/^\.\w+|begin|rollback|savepoint|temp|drop|\w*foreign_keys|changes|last_insert|sqlite_sequence/gm);
  return [symptomOf(example), ...new Set(features?.sort())].join(" ");
}
