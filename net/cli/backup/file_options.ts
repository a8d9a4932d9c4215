/** Options shared by the commands that save databases to files and restore them. */
import type { AsOf } from "../../client/mod.ts";
import { checkNotFuture, readPointInTime, TIME_EXAMPLE } from "../options/point_in_time.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import type { OptionSpec, OptionValues } from "../../options/option_spec.ts";
import { UsageError } from "../../common/usage_error.ts";

export const replaceOption = (help: string) =>
  ({ kind: "boolean", name: "replace", default: false, help }) as const;

export const KEEP_COPY = {
  kind: "boolean",
  name: "keep-copy",
  default: true,
  help: "keep a copy of a replaced database if the source has no tables",
} as const satisfies OptionSpec;

/** Selects which state of a database is read. */
export interface StateOptions {
  readonly level: "linearizable" | "stale";
  /** The point in time to read. If undefined, the current state is read. */
  readonly asOf: AsOf | undefined;
}

export const STATE = [
  {
    kind: "text",
    name: "level",
    value: "LEVEL",
    default: "linearizable",
    choices: ["linearizable", "stale"],
    help: "read consistency; stale reads the node's local copy and works without a leader",
  },
  {
    kind: "text",
    name: "as-of",
    value: "TIME",
    help: `read the state at this time, such as ${TIME_EXAMPLE}, 10m, or a log index`,
  },
] as const satisfies readonly OptionSpec[];

/** Parses `--level` and `--as-of`. Throws UsageError. */
export function readState(
  { level, asOf: given }: OptionValues<typeof STATE>,
  reader: OptionReader,
): StateOptions {
  const asOf = given === undefined ? undefined : readPointInTime(given);
  if (asOf !== undefined) checkNotFuture(asOf);
  if (given === undefined || asOf !== undefined) return { level, asOf };
  throw new UsageError(
    `Cannot use "${given}" for ${reader.origin("as-of")}: specify a log index or a valid time, ` +
      `such as ${TIME_EXAMPLE}, "yesterday 14:30" or 10m`,
  );
}

/** Selects one database and its file, or all databases and a directory. */
export interface CopyOptions {
  /** If undefined, all databases are copied. */
  readonly database: string | undefined;
  /** The database's file. When all databases are copied, this is the directory that holds the NAME.db files. */
  readonly path: string;
  readonly replace: boolean;
  /** The value of `KEEP_COPY`, for a restore. */
  readonly keepCopy?: boolean;
}

export const copyArguments = (file: string) =>
  [
    { name: "[database]", help: "database name" },
    { name: "[file]", help: file },
  ] as const;

interface GivenCopy {
  readonly database: string | undefined;
  readonly file: string | undefined;
  /** The directory given with `--all`, which holds the files of all databases. */
  readonly all: string | undefined;
  readonly replace: boolean;
}

/** Checks that the arguments specify either one database and its file, or `--all`. Throws UsageError. */
export function readCopy({ database, file, all, replace }: GivenCopy): CopyOptions {
  const path = all ?? file;
  if (path === undefined || path === "" || (all !== undefined && database !== undefined)) {
    throw new UsageError(
      "Specify a database and a file, or --all DIR for all databases",
    );
  }
  if (all === "-") throw new UsageError("Cannot use - for --all: specify a directory");
  return { database, path, replace };
}
