import type { RollbackResult, RollbackTarget } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { TIME_EXAMPLE } from "../options/point_in_time.ts";
import { UsageError } from "../../common/usage_error.ts";
import { readState } from "./file_options.ts";
import { noteCorruptFiles } from "./restore_past.ts";

export const ROLLBACK = clientCommand({
  name: "rollback",
  summary: "take a database back to a time, and keep what is undone under another name",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT],
  options: [
    {
      kind: "text",
      name: "as-of",
      value: "TIME",
      help: `as the database was then, such as ${TIME_EXAMPLE}, "yesterday 14:30", 10m, or a log index`,
    },
    {
      kind: "text",
      name: "to",
      value: "DATABASE",
      help: "in place of a time: this database takes over the name, which undoes a rollback",
    },
    {
      kind: "text",
      name: "keep-as",
      value: "NAME",
      help: "name for the database as it is now; without it: NAME-undone-DATE-TIME, in UTC",
    },
  ],
  notes:
    `Nothing is lost: the database as it is now gets another name, with every write that was acknowledged, in the same step
in which the past gets its name. Open transactions that have written fail; their clients can repeat them.

  walraft rollback shop --as-of 10m
  walraft rollback shop --to shop-undone-20261220-101500`,
  timeout: UPLOAD,
  read(given, reader) {
    const { to } = given;
    const { asOf } = readState({ ...given, level: "linearizable" }, reader);
    const target: RollbackTarget | undefined = to === undefined
      ? asOf === undefined ? undefined : { asOf }
      : { to };
    if (target !== undefined && (to === undefined || asOf === undefined)) return { ...given, target };
    throw new UsageError("Say where to go back to, in one way: --as-of TIME, or --to DATABASE");
  },
  async run({ database, target, keepAs, urls, timeoutMs }, { client, output, signal }) {
    const options = { ...target, timeoutMs, signal, ...(keepAs === undefined ? {} : { keepAs }) };
    const result = await client.database(database).rollback(options);
    output.stdout(explain(database, urls.join(), target, result));
    noteCorruptFiles(result.damagedFiles, output);
    return EXIT.ok;
  },
});

/** @param urls included in the suggested commands, because the default URL may belong to another cluster */
function explain(
  name: string,
  urls: string,
  target: RollbackTarget,
  { index, keptAs, shows }: RollbackResult,
): string {
  const state = shows === undefined
    ? `the database that was called ${target.to} (index ${index})`
    : `as it was after its change of ${
      shows.time?.toISOString() ?? `index ${shows.index}`
    } (from the ${shows.source}; index ${index})`;
  return `Rolled back: ${name} is ${state}.
Nothing is lost: ${name} as it was until now is the database ${keptAs}.

  compare them:  walraft diff ${urls} ${name} ${keptAs}
  undo this:     walraft rollback ${urls} ${name} --to ${keptAs}
  drop the rest: walraft drop ${urls} ${keptAs}
`;
}
