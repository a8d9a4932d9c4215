import { UsageError } from "../../common/usage_error.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DIRECTORY_OPTIONS, readDirectoryOptions } from "./directory_options.ts";

export const MOUNT = clientCommand({
  name: "mount",
  summary: "replicate an application's databases and files, with a standby (experimental; Linux)",
  args: [
    { name: "<directory>", help: "the directory in which the application keeps its data" },
    { name: "[command...]", help: "the application and its arguments, after --" },
  ],
  options: [
    ...DIRECTORY_OPTIONS,
    {
      kind: "boolean",
      name: "import",
      default: false,
      help: "load existing local data into empty databases; a named file is kept as NAME.before-walraft",
    },
    {
      kind: "boolean",
      name: "allow-other",
      default: false,
      help: "let other users access the directory, subject to its files' permissions",
    },
  ],
  timeout: { defaultMs: 30_000, help: "how long to try to reach the cluster at startup" },
  examples: [
    "walraft mount pb_data --replicate data.db=shop --files shop-files -- pocketbase serve --dir pb_data",
    "walraft mount data --replicate app.db=app --files app-files --exclude '/logs/*' --import",
  ],
  notes:
    `A commit succeeds only after a majority of nodes has it. With --files, that holds for every SQLite database
that is not excluded. Without it, only the named databases leave the local disk.
Run the same command on a second machine: it waits, and takes over if the first one fails.
Without a command, the mount stays in the foreground. With one, it exits with the command's exit code.

Mounting needs FUSE and the schema permission. It marks each database as externally written, so the cluster
rejects SQL writes to it until an administrator clears the mark.`,
  runsProgram: true,
  endsBySignal: true,
  read: (given, reader) => {
    if (given.replicate.length === 0 && given.files === undefined) {
      throw new UsageError(
        "Name a file to replicate, as in --replicate data.db=shop, or pass --files DATABASE",
      );
    }
    const command = reader.allWords.slice(1);
    return { ...readDirectoryOptions(given), command, imports: given.import, allowsOthers: given.allowOther };
  },
  run: async (options, context) => (await import("./start_mount.ts")).startMount(options, context),
});
