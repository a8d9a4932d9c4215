import { UsageError } from "../../common/usage_error.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import { readState, STATE } from "../backup/file_options.ts";
import { clientCommand } from "../connection/client_command.ts";
import { FILES_ARGUMENT } from "./list.ts";

export const FILES_EXTRACT = clientCommand({
  name: "files extract",
  summary: "copy the files that a mount has stored into a directory (experimental)",
  args: [
    FILES_ARGUMENT,
    { name: "<directory>", help: "a new or empty directory" },
    { name: "[path...]", help: "files or directories to extract, as files list shows them (default: all)" },
  ],
  options: STATE,
  examples: [
    "walraft files extract shop-files copy",
    "walraft files extract shop-files old storage/a.png --as-of 1h",
  ],
  notes:
    `The files come from one snapshot. They keep their modes, times and links, but not their owners or set-ID bits.
A path that cannot be created safely is reported and skipped, and the exit code is then 1. In a name that is not
UTF-8, each non-ASCII byte is written as %XX. For the databases that --replicate names, use walraft backup.`,
  read: (given, reader) => ({
    database: given.database,
    directory: given.directory,
    paths: pathsIn(reader).map(readPath),
    ...readState(given, reader),
  }),
  run: async (options, context) => await (await import("./run_files.ts")).extractFiles(options, context),
});

/** The paths follow one word or two, because an option can replace the database argument. */
function pathsIn({ words, allWords }: OptionReader): readonly string[] {
  const first = words["path..."];
  if (first === undefined) return [];
  return allWords.slice(allWords[1] === words.directory && allWords[2] === first ? 2 : 1);
}

function readPath(given: string): string {
  const names = given.split("/").filter((name) => name !== "" && name !== ".");
  if (names.length > 0 && !names.includes("..")) return names.join("/");
  throw new UsageError(`Cannot extract "${given}": specify a path as walraft files list shows it`);
}
