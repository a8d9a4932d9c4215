import { type AsOf, isWalraftError, type RollbackResult, type RollbackTarget } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand, type ClientContext, clusterOption, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { TIME_EXAMPLE } from "../options/point_in_time.ts";
import { UsageError } from "../../common/usage_error.ts";
import { readState } from "./file_options.ts";
import { noteRestOfMount } from "./mount_groups.ts";
import { noteDueTimers, notePaused } from "./paused_notes.ts";
import { noteCorruptFiles } from "./restore_past.ts";

export const ROLLBACK = clientCommand({
  name: "rollback",
  summary: "roll a database back to an earlier time, keeping the current state",
  args: [DATABASE_ARGUMENT],
  options: [
    {
      kind: "text",
      name: "as-of",
      value: "TIME",
      help: `time to roll back to, such as ${TIME_EXAMPLE}, "yesterday 14:30", 10m, or a log index`,
    },
    {
      kind: "text",
      name: "to",
      value: "DATABASE",
      help: "swap in this database instead of an earlier state; use it to undo a rollback",
    },
    {
      kind: "texts",
      name: "with",
      value: "DATABASE",
      help:
        "also roll back this database, to the same log index; with --to, specify DATABASE=KEPT; can be repeated",
    },
    {
      kind: "text",
      name: "keep-as",
      value: "NAME",
      help: "name under which the current state is kept (default: NAME-undone-DATE-TIME, in UTC)",
    },
    {
      kind: "boolean",
      default: false,
      name: "paused",
      help: "leave the database paused, so that no overdue timer runs before walraft resume",
    },
  ],
  examples: [
    "walraft rollback shop --as-of 10m",
    "walraft rollback shop --with shop-files --as-of 10m",
    "walraft rollback shop --to shop-undone-20261220-101500",
  ],
  notes:
    `No data is lost. In one atomic step, the current database is renamed, with every acknowledged write, and the
earlier state takes its name. Open transactions that have written fail and can be retried.

Use --with for the databases of one mount, after stopping its standbys and its owner. They are rolled back one at
a time. If the time is only in the archive, each gets its own last archived state.`,
  timeout: UPLOAD,
  read(given, reader) {
    const { to } = given;
    const { asOf } = readState({ ...given, level: "linearizable" }, reader);
    const target: RollbackTarget | undefined = to === undefined
      ? asOf === undefined ? undefined : { asOf }
      : { to };
    if (target === undefined || (to !== undefined && asOf !== undefined)) {
      throw new UsageError("Specify either --as-of TIME or --to DATABASE");
    }
    const steps = readSteps({ name: given.database, target }, given.with);
    if (steps.length > 1 && given.keepAs !== undefined) {
      throw new UsageError("Cannot combine --with with --keep-as; run a separate command for each database");
    }
    return { ...given, steps };
  },
  async run({ steps: given, keepAs, paused, urls, timeoutMs }, context) {
    const { client, output, signal } = context;
    const cluster = clusterOption({ urls, urlsFile: context.urlsFile });
    const isJoint = given.length > 1;
    const steps = isJoint ? await prepareJointly(given, context) : given;
    const options = { paused, timeoutMs, signal, ...(keepAs === undefined ? {} : { keepAs }) };
    const undo: Step[] = [];
    let printFailure: unknown;
    // A closed pipe must not stop the command between two databases.
    const print = (text: string): void => {
      try {
        output.stdout(text);
      } catch (error) {
        printFailure ??= error;
      }
    };
    try {
      for (const { name, target } of steps) {
        const result = await client.database(name).rollback({ ...target, ...options });
        undo.push({ name, target: { to: result.keptAs } });
        print(explain({ name, target }, cluster, result, isJoint));
        noteCorruptFiles(result.damagedFiles, output);
        const isPaused = paused || result.paused === true;
        if (isPaused) notePaused(name, context);
        const advice = isPaused
          ? "they run when you resume it"
          : "to stop them, roll back again with --paused";
        await noteDueTimers(name, result.index, advice, context);
        if (isJoint && result.shows?.source === "archive") output.stderr(archiveWarning(name));
      }
    } finally {
      if (isJoint && undo.length > 0) {
        print(`To undo all of this: ${commandFor(undo, cluster)}\n`);
      }
      if (undo.length > 0 && undo.length < steps.length) {
        const rest = commandFor(steps.slice(undo.length), cluster);
        output.stderr(`Not all databases were rolled back. Fix the error below, and then run: ${rest}\n`);
      }
    }
    if (printFailure !== undefined) throw printFailure;
    await noteRestOfMount(steps.map(({ name }) => name), context);
    return EXIT.ok;
  },
});

/** The rollback of one database. */
interface Step {
  readonly name: string;
  readonly target: RollbackTarget;
}

/** @param others the values of `--with` */
function readSteps(first: Step, others: readonly string[]): Step[] {
  const steps = new Map([[first.name, first]]);
  for (const other of others.filter((each) => each !== first.name)) {
    const [, name = "", to] = /^([^=]*)(?:=(.+))?$/.exec(other) ?? [];
    if (name === "" || (to === undefined) !== (first.target.to === undefined)) {
      throw new UsageError("Specify --with DATABASE for --as-of, and --with DATABASE=KEPT for --to");
    }
    if (to !== undefined && steps.has(name)) throw new UsageError(`${name} is named twice; name it once`);
    steps.set(name, { name, target: to === undefined ? first.target : { to } });
  }
  return [...steps.values()];
}

/** Checks that every database exists, and gives all of them the same point in time. */
async function prepareJointly(steps: readonly Step[], context: ClientContext): Promise<readonly Step[]> {
  const { client, signal } = context;
  for (const name of steps.flatMap(({ name, target }) => [name, target.to ?? []].flat())) {
    await client.describeDatabase(name, { signal });
  }
  const given = steps[0]!.target.asOf;
  if (given === undefined) return steps;
  const asOf = await commonIndex(steps.map(({ name }) => name), given, context);
  return steps.map(({ name }) => ({ name, target: { asOf } }));
}

/**
 * Converts a time to a log index, and checks that every database can be read there. Returns the time unchanged if the
 * Raft log no longer has it.
 */
async function commonIndex(
  names: readonly string[],
  asOf: AsOf,
  { client, signal }: ClientContext,
): Promise<AsOf> {
  let found = asOf;
  for (const [at, name] of names.entries()) {
    try {
      found = (await client.database(name).query("SELECT 1", [], { asOf: found, signal })).index;
    } catch (error) {
      // If the first database has been replaced since, its own rollback finds it in the archive or changes nothing.
      if (isWalraftError(error, "view_expired") || at === 0 && isWalraftError(error, "database_not_found")) {
        return asOf;
      }
      throw error;
    }
  }
  return found;
}

function archiveWarning(name: string): string {
  return `Warning: ${name} is from the archive, which stores each database at its own times. If a mount's files are ` +
    "older than its other databases, rows can refer to missing files\n";
}

/** @param cluster see `clusterOption` */
function commandFor([first, ...others]: readonly Step[], cluster: string): string {
  const { asOf, to } = first!.target;
  const time = asOf === undefined || typeof asOf === "number" ? asOf : new Date(asOf).toISOString();
  return [
    `walraft rollback ${first!.name}`,
    ...others.map(({ name, target }) => `--with ${name}${target.to === undefined ? "" : `=${target.to}`}`),
    to === undefined ? `--as-of ${time}` : `--to ${to}`,
    cluster,
  ].join(" ");
}

function explain({ name, target }: Step, cluster: string, result: RollbackResult, isJoint: boolean): string {
  const { keptAs, shows } = result;
  // Each rollback has its own log entry, whereas the databases of one command share the index that they return to.
  const isShared = isJoint && shows?.source === "log" && typeof target.asOf === "number";
  const index = isShared ? target.asOf : result.index;
  const state = shows === undefined
    ? `the database previously named ${target.to} (index ${index})`
    : `as it was after the change at ${
      shows.time?.toISOString() ?? `index ${shows.index}`
    } (from the ${shows.source}; index ${index})`;
  const undo = isJoint ? "" : `  To undo:    ${commandFor([{ name, target: { to: keptAs } }], cluster)}\n`;
  return `Rolled back: ${name} is ${state}.
The previous state of ${name} is kept as the database ${keptAs}.
  To compare: walraft diff ${name} ${keptAs} ${cluster}
${undo}  To discard: walraft drop ${keptAs} ${cluster}
`;
}
