import { readState, STATE } from "../backup/file_options.ts";
import { clientCommand } from "../connection/client_command.ts";

export const FILES_ARGUMENT = { name: "<database>", help: "the database that mount --files names" } as const;

export const FILES_LIST = clientCommand({
  name: "files list",
  summary: "list the files that a mount has stored (experimental)",
  args: [FILES_ARGUMENT],
  options: STATE,
  examples: ["walraft files list shop-files", "walraft files list shop-files --as-of 10m"],
  notes: "Each line has the type and mode, the size in bytes, the modification time in UTC, and the path.",
  endsWithReader: true,
  read: (given, reader) => ({ database: given.database, ...readState(given, reader) }),
  run: async (options, context) => await (await import("./run_files.ts")).listFiles(options, context),
});
