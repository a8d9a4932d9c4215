import { UsageError } from "../../common/usage_error.ts";
import type { ReplicatedFile } from "../../mount/mount_options.ts";
import { clientCommand } from "../connection/client_command.ts";

export const MOUNT = clientCommand({
  name: "mount",
  summary: "replicate an unmodified application's SQLite files, with a standby (experimental; Linux)",
  args: [
    { name: "<directory>", help: "the directory in which the application keeps its databases" },
    { name: "[command...]", help: "the application and its arguments, after --" },
  ],
  options: [
    {
      kind: "texts",
      name: "replicate",
      value: "NAME=DATABASE",
      help:
        "store the directory's file NAME, such as state/app.db, in the cluster as DATABASE; can be repeated",
    },
    {
      kind: "boolean",
      name: "import",
      default: false,
      help:
        "load an existing local file if the cluster has no such database, and keep it as NAME.before-walraft",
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
    "walraft mount pb_data --replicate data.db=shop -- pocketbase serve --dir pb_data",
    "walraft mount data --replicate app.db=app --import",
  ],
  notes:
    `A commit succeeds only after a majority of nodes has it. Other files in the directory stay on the local disk,
and are not replicated. Run the same command on a second machine: it waits, and takes over if the first one fails.
Without a command, the mount stays in the foreground. With one, it exits with the command's exit code.

Mounting needs FUSE and the schema permission. It marks each database as externally written, so the cluster
rejects SQL writes to it until an administrator clears the mark.`,
  runsProgram: true,
  endsBySignal: true,
  read: (given, reader) => ({
    directory: given.directory,
    files: readFiles(given.directory, given.replicate),
    command: reader.allWords.slice(1),
    imports: given.import,
    allowsOthers: given.allowOther,
  }),
  run: async (options, context) => (await import("./start_mount.ts")).startMount(options, context),
});

function readFiles(directory: string, values: readonly string[]): ReplicatedFile[] {
  if (values.length === 0) throw new UsageError("Name a file to replicate, as in --replicate data.db=shop");
  const files: ReplicatedFile[] = [];
  for (const value of values) {
    const [, name = "", database = ""] = /^(.+)=([^=]+)$/.exec(value) ?? [];
    const problem = problemOf({ name, database }, files, directory);
    if (problem !== undefined) {
      throw new UsageError(`Cannot use ${JSON.stringify(value)} for --replicate: ${problem}`);
    }
    files.push({ name, database });
  }
  return files;
}

function problemOf(
  { name, database }: ReplicatedFile,
  others: readonly ReplicatedFile[],
  directory: string,
): string | undefined {
  if (name === "") return "it must be NAME=DATABASE, such as data.db=shop";
  if (name.split("/").some((part) => /^\.{0,2}$/.test(part))) {
    return 'NAME must be a relative path inside the directory without "." or "..", such as state/app.db';
  }
  if (name.includes("*") && isMissing(`${directory}/${name}`)) {
    return "NAME cannot be a pattern; repeat --replicate for each database";
  }
  if (/-(journal|wal|shm)$/.test(name)) {
    return "name only the database file, which includes its journal and WAL";
  }
  if (others.some((other) => other.name === name || other.database === database)) {
    return "each file and each database can be named only once";
  }
  if (others.some((other) => isBelow(name, other.name) || isBelow(other.name, name))) {
    return "one path cannot be both a database and the directory of another";
  }
  return undefined;
}

/** An existing file or placeholder shows that the name is literal. A killed mount fails with another error. */
function isMissing(path: string): boolean {
  try {
    Deno.lstatSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}

function isBelow(path: string, file: string): boolean {
  return path.startsWith(file) && /^(-journal|-wal|-shm)?\//.test(path.slice(file.length));
}
