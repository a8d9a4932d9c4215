/** The options that say where a directory's data is stored. `mount` and two `files` commands share them. */
import { patternProblem, PRIVATE } from "../../../core/mount/directory/exclusions.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { LocalChangeOptions, ReplicatedFile } from "../../mount/mount_options.ts";
import type { OptionSpec } from "../../options/option_spec.ts";

export const DIRECTORY_OPTIONS = [
  {
    kind: "texts",
    name: "replicate",
    value: "NAME=DATABASE",
    help:
      "store the directory's file NAME, such as state/app.db, in the cluster as DATABASE; can be repeated",
  },
  { kind: "text", name: "files", value: "DATABASE", help: "store the directory's other files in DATABASE" },
  {
    kind: "texts",
    name: "exclude",
    value: "PATTERN",
    help: "keep matching files local, as in .gitignore: '*.tmp' or /cache; can be repeated",
  },
] as const satisfies readonly OptionSpec[];

interface Given {
  readonly directory: string;
  readonly replicate: readonly string[];
  readonly files: string | undefined;
  readonly exclude: readonly string[];
}

export function readDirectoryOptions(
  given: Given,
): Omit<LocalChangeOptions, "timeoutMs"> {
  const { directory, files: database, exclude } = given;
  const files = readFiles(directory, given.replicate);
  if (database === undefined) return { directory, files };
  for (const file of files) {
    if (file.database === database) {
      throw new UsageError(
        `Cannot use ${database} for both --files and --replicate; give --files its own database`,
      );
    }
    if (file.name.split("/")[0] === PRIVATE) {
      throw new UsageError(`Cannot replicate ${file.name}: --files reserves ${PRIVATE}; choose another path`);
    }
  }
  for (const pattern of exclude) {
    const problem = patternProblem(pattern);
    if (problem !== undefined) {
      throw new UsageError(`Cannot use ${JSON.stringify(pattern)} for --exclude: ${problem}`);
    }
  }
  return { directory, files, ordinaryFiles: { database, excludes: [...new Set(exclude)] } };
}

function readFiles(directory: string, values: readonly string[]): ReplicatedFile[] {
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
