/** `deno task guards`: removes each guard in turn, and lists those that no nearby test needs. */
import { Command } from "commander";
import { existsSync } from "node:fs";
import type { SourceEdit } from "../support/source_edit.ts";
import { repositoryFiles } from "../tidy/repository_files.ts";
import { NEARBY_TESTS, nearbyTests } from "./areas.ts";
import { changedLines, type LineRange } from "./changed_lines.ts";
import { type Edit, guardEdits, isWithin, plantedEdit, withSwitches } from "./edits.ts";
import { TrialProcess } from "./trial_process.ts";

const ROOT = new URL("../../", import.meta.url);
/** An edited test hangs if it takes this many times longer than it did unedited, after a fixed allowance. */
const HANG = { factor: 5, allowanceMs: 8_000 };
const SOURCE = /(?<!_test|_soak)\.ts$/;

interface Options {
  readonly since?: string;
  readonly statements?: true;
  readonly planted?: string;
  readonly tests?: string[];
  readonly seconds: number;
  readonly skip?: string;
}

interface MeasuredTest {
  readonly test: number;
  readonly url: string;
  readonly ms: number;
  readonly reached: ReadonlySet<number>;
}

const command = new Command("deno task guards")
  .description("Removes each guard in the given files and directories, and runs the nearby tests.")
  .argument("[paths...]", "default: every directory in areas.ts, or core and net with --since")
  .option("--since <commit>", "only the guards on lines that changed since this commit")
  .option("--statements", "also remove every other call and assignment")
  .option("--planted <file>", "try the edits in this JSON list of {file, find, replace} instead")
  .option("--tests <paths...>", "run these tests instead of the nearby ones")
  .option("--seconds <n>", "stop starting tests for one edit after this long", Number, Infinity)
  .option("--skip <file>", "skip the edits that this file lists, and add the caught ones to it")
  .parse();
const options = command.opts<Options>();
const files = await repositoryFiles();

function filesIn(paths: readonly string[], pattern: RegExp): string[] {
  const isIn = (file: string): boolean =>
    paths.some((path) => `${file}/`.startsWith(path.replace(/\/?$/, "/")));
  return [...files.keys()].filter((file) => isIn(file) && pattern.test(file));
}

function findEdits(): Edit[] {
  if (options.planted !== undefined) {
    const planted: SourceEdit[] = JSON.parse(Deno.readTextFileSync(options.planted));
    return planted.map((edit) => plantedEdit(files.get(edit.file) ?? "", edit));
  }
  const { since, statements = false } = options;
  const empty = command.args.find((path) => filesIn([path], SOURCE).length === 0);
  if (empty !== undefined) {
    command.error(`Found no source in ${empty}; give a path from the repository's root`);
  }
  const defaults = since === undefined ? Object.keys(NEARBY_TESTS) : ["core", "net"];
  const sources = filesIn(command.args.length > 0 ? command.args : defaults, SOURCE);
  const editsOf = (file: string): Edit[] => guardEdits(file, files.get(file) ?? "", statements);
  if (since === undefined) return sources.flatMap(editsOf);
  return [...changedSince(since)].filter(([file]) => sources.includes(file))
    .flatMap(([file, ranges]) => editsOf(file).filter((edit) => isWithin(edit, ranges)));
}

function changedSince(commit: string): Map<string, LineRange[]> {
  try {
    return changedLines(commit);
  } catch (error) {
    return command.error(
      `Cannot compare with ${commit}: ${(error as Error).message}; pass a commit to --since`,
    );
  }
}

/** Names each edit without its line number, so that the name survives changes elsewhere in the file. */
function namesOf(edits: readonly Edit[]): Map<Edit, string> {
  const counts = new Map<string, number>();
  return new Map(edits.map((edit) => {
    const name = `${edit.file}: ${edit.description}`;
    counts.set(name, (counts.get(name) ?? 0) + 1);
    return [edit, `${name} (${counts.get(name)})`];
  }));
}

/** Runs every test once without an edit, to learn which edits it reaches. */
async function measureTests(trials: TrialProcess): Promise<MeasuredTest[]> {
  const measured: MeasuredTest[] = [];
  for (const [test, { url, name }] of (await trials.start()).entries()) {
    const startMs = performance.now();
    const { failure, reached } = await trials.run({ test });
    if (failure !== undefined) console.log(`Ignoring "${name}", which fails without an edit: ${failure}`);
    else measured.push({ test, url, ms: performance.now() - startMs, reached: new Set(reached) });
  }
  return measured;
}

/** Returns undefined if a test catches the edit, or else what was tried. */
async function tryEdit(
  trials: TrialProcess,
  measured: readonly MeasuredTest[],
  { file }: Edit,
  edit: number,
): Promise<string | undefined> {
  const isOwn = ({ url }: MeasuredTest): number => Number(url.endsWith(file.replace(/\.ts$/, "_test.ts")));
  const tests = measured.filter(({ reached }) => reached.has(edit));
  tests.sort((a, b) => isOwn(b) - isOwn(a) || a.ms - b.ms);
  const untilMs = performance.now() + options.seconds * 1_000;
  for (const [count, { test, ms }] of tests.entries()) {
    if (performance.now() > untilMs) return `passes ${count} of ${tests.length} tests`;
    const { failure } = await trials.run({ test, edit }, ms * HANG.factor + HANG.allowanceMs);
    if (failure === undefined) continue;
    // An earlier edit may have left the process in a state that fails this test.
    if ((await trials.run({ test })).failure === undefined) return undefined;
    await trials.start();
    if ((await trials.run({ test, edit }, ms * HANG.factor + HANG.allowanceMs)).failure) return undefined;
  }
  return tests.length === 0 ? "no test reaches it" : `passes all ${tests.length} tests`;
}

const names = namesOf(findEdits());
const { skip } = options;
const skipped = new Set(
  skip !== undefined && existsSync(skip) ? Deno.readTextFileSync(skip).split("\n") : [],
);
const pending = [...names].filter(([, name]) => !skipped.has(name)).map(([edit]) => edit);
let survivors = 0;
for (
  const [paths, edits] of Map.groupBy(pending, ({ file }) => (options.tests ?? nearbyTests(file)).join())
) {
  using trials = new TrialProcess({
    sources: Object.fromEntries([...new Set(edits.map(({ file }) => file))].map((file) => [
      new URL(file, ROOT).href,
      withSwitches(file, files.get(file) ?? "", edits),
    ])),
    testUrls: filesIn(paths.split(","), /_test\.ts$/).map((file) => new URL(file, ROOT).href),
  });
  const measured = await measureTests(trials);
  for (const [id, edit] of edits.entries()) {
    const tried = await tryEdit(trials, measured, edit, id);
    if (tried !== undefined) {
      survivors++;
      console.log(`${edit.file}:${edit.line}: ${edit.description}: ${tried}`);
    } else if (skip !== undefined) Deno.writeTextFileSync(skip, `${names.get(edit)}\n`, { append: true });
  }
}
console.log(
  `Caught ${pending.length - survivors} of ${pending.length} edits; skipped ${names.size - pending.length}`,
);
Deno.exitCode = survivors === 0 ? 0 : 1;
