import { EXIT } from "../command.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { TIME_EXAMPLE } from "../options/point_in_time.ts";
import { readState } from "./file_options.ts";
import { notePaused } from "./paused_notes.ts";
import { noteCorruptFiles } from "./restore_past.ts";

export const BRANCH = clientCommand({
  name: "branch",
  summary: "create a writable copy of a database, optionally from an earlier time",
  args: [DATABASE_ARGUMENT, { name: "<branch>", help: "name of the new database" }],
  options: [
    {
      kind: "text",
      name: "as-of",
      value: "TIME",
      help: `copy the state at this time, such as ${TIME_EXAMPLE}, "yesterday 14:30", 10m, or a log index`,
    },
  ],
  examples: ["walraft branch shop shop-test", "walraft branch shop shop-before --as-of 10m"],
  notes:
    `A branch is an independent database. Writes to it do not affect the original, and vice versa. It starts paused,
so it repeats none of the original's timers and jobs until you run walraft resume.`,
  timeout: { ...UPLOAD, help: "time limit for the whole copy" },
  read: (given, reader) => ({ ...given, ...readState({ ...given, level: "linearizable" }, reader) }),
  async run({ database, branch, asOf, timeoutMs }, { client, output, signal, urlsFile }) {
    const options = { timeoutMs, signal, ...(asOf === undefined ? {} : { asOf }) };
    const { index, pages, shows, damagedFiles } = await client.database(database).branch(
      branch,
      options,
    );
    const state = asOf === undefined
      ? ""
      : ` with its last change at ${shows.time?.toISOString() ?? `index ${shows.index}`}`;
    output.stdout(`${branch}: a branch of ${database}${state}; ${pages} pages, index ${index}\n`);
    noteCorruptFiles(damagedFiles, output);
    notePaused(branch, { client, output, urlsFile });
    return EXIT.ok;
  },
});
