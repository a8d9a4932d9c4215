import { type AsOf, isWalraftError, type RollbackResult, type RollbackTarget } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand, type ClientContext, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { TIME_EXAMPLE } from "../options/point_in_time.ts";
import { UsageError } from "../../common/usage_error.ts";
import { readState } from "./file_options.ts";
import { noteRestOfMount } from "./mount_groups.ts";
import { noteCorruptFiles } from "./restore_past.ts";

export const ROLLBACK = clientCommand({
  name: "rollback",
  summary: "roll a database back to an earlier time, keeping the current state",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT],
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
      help: "with --as-of, also roll back this database, to the same log index; can be repeated",
    },
    {
      kind: "text",
      name: "keep-as",
      value: "NAME",
      help: "name under which the current state is kept (default: NAME-undone-DATE-TIME, in UTC)",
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
    const names = [...new Set([given.database, ...given.with])];
    if (names.length > 1 && (to ?? given.keepAs) !== undefined) {
      throw new UsageError(
        "Cannot combine --with with --to or --keep-as; run a separate command for each database",
      );
    }
    return { ...given, names, target };
  },
  async run({ names, target: given, keepAs, urls, timeoutMs }, context) {
    const { client, output, signal } = context;
    const target = names.length > 1 ? { asOf: await commonIndex(names, given.asOf!, context) } : given;
    const options = { ...target, timeoutMs, signal, ...(keepAs === undefined ? {} : { keepAs }) };
    for (const [at, name] of names.entries()) {
      const result = await client.database(name).rollback(options).catch((error) => {
        if (at > 0) output.stderr(explainUnfinished(names.slice(at), target.asOf!, urls.join()));
        throw error;
      });
      output.stdout(explain(name, urls.join(), target, result));
      noteCorruptFiles(result.damagedFiles, output);
      if (result.warning !== undefined) output.stderr(`Warning: ${result.warning}\n`);
      if (names.length > 1 && result.shows?.source === "archive") output.stderr(archiveWarning(name));
    }
    await noteRestOfMount(names, context);
    return EXIT.ok;
  },
});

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
  for (const name of names) await client.describeDatabase(name, { signal });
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

function explainUnfinished([name, ...others]: readonly string[], asOf: AsOf, urls: string): string {
  const time = typeof asOf === "number" ? asOf : new Date(asOf).toISOString();
  const command = [
    "walraft rollback",
    name,
    ...others.map((each) => `--with ${each}`),
    `--as-of ${time} --url ${urls}`,
  ];
  return `Not all databases were rolled back. Fix the error below, and then run: ${command.join(" ")}\n`;
}

/** @param urls included in the suggested commands, because the default URL may belong to another cluster */
function explain(
  name: string,
  urls: string,
  target: RollbackTarget,
  { index, keptAs, shows }: RollbackResult,
): string {
  const state = shows === undefined
    ? `the database previously named ${target.to} (index ${index})`
    : `as it was after the change at ${
      shows.time?.toISOString() ?? `index ${shows.index}`
    } (from the ${shows.source}; index ${index})`;
  return `Rolled back: ${name} is ${state}.
The previous state of ${name} is kept as the database ${keptAs}.
  To compare: walraft diff ${name} ${keptAs} --url ${urls}
  To undo:    walraft rollback ${name} --to ${keptAs} --url ${urls}
  To discard: walraft drop ${keptAs} --url ${urls}
`;
}
