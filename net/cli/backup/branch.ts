import { EXIT } from "../command.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { TIME_EXAMPLE } from "../options/point_in_time.ts";
import { readState } from "./file_options.ts";
import { noteCorruptFiles } from "./restore_past.ts";

export const BRANCH = clientCommand({
  name: "branch",
  summary: "make a writable copy of a database, as it is or as it was at a time",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT, { name: "<branch>", help: "name of the copy, which must be free" }],
  options: [
    {
      kind: "text",
      name: "as-of",
      value: "TIME",
      help: `as the database was then, such as ${TIME_EXAMPLE}, "yesterday 14:30", 10m, or a log index`,
    },
  ],
  notes: `The branch is a database like any other: a write to one of the two does not reach the other one.

  walraft branch shop shop-test
  walraft branch shop shop-before --as-of 10m`,
  timeout: { ...UPLOAD, help: "time for the whole copy" },
  read: (given, reader) => ({ ...given, ...readState({ ...given, level: "linearizable" }, reader) }),
  async run({ database, branch, asOf, timeoutMs }, { client, output, signal }) {
    const options = { timeoutMs, signal, ...(asOf === undefined ? {} : { asOf }) };
    const { index, pages, shows, damagedFiles } = await client.database(database).branch(branch, options);
    const state = asOf === undefined
      ? ""
      : ` with its last change at ${shows.time?.toISOString() ?? `index ${shows.index}`}`;
    output.stdout(`${branch}: a branch of ${database}${state}; ${pages} pages, index ${index}\n`);
    noteCorruptFiles(damagedFiles, output);
    return EXIT.ok;
  },
});
