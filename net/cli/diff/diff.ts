import { LIMITS } from "../../../core/base/limits.ts";
import {
  type AsOf,
  type Diff,
  type DiffAllOptions,
  isWalraftError,
  type RowDiff,
  type TableDiff,
} from "../../client/mod.ts";
import { noteCorruptFiles } from "../backup/restore_past.ts";
import { EXIT } from "../command.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { checkNotFuture, readPointInTime, TIME_EXAMPLE } from "../options/point_in_time.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { Output } from "../terminal/output.ts";
import { AS_JSON } from "./diff_json.ts";
import { AS_TEXT, type DiffFormat } from "./diff_text.ts";

/**
 * The exit code that `--exit-code` uses to report differences. The Unix `diff` uses 1, but walraft reserves 1
 * for failures.
 */
const EXIT_DIFFERENT = 3;
/** Output is buffered up to this length, because one system call per row would take longer than the comparison. */
const PRINTED_LENGTH_MAX = 64 * 1024;

interface Side {
  readonly database: string;
  readonly asOf: AsOf | undefined;
}

export const DIFF = clientCommand({
  name: "diff",
  summary: "compare two databases, or one database at two points in time",
  args: [
    {
      name: "<from>",
      help:
        `DATABASE or DATABASE@TIME, where TIME is like ${TIME_EXAMPLE}, "yesterday 14:30", 10m, or a log index`,
    },
    { name: "[to]", help: "same format (default: the current state of the first database)" },
  ],
  options: [
    {
      kind: "text",
      name: "table",
      value: "TABLE",
      help: "compare only this table, with its indexes and triggers",
    },
    {
      kind: "integer",
      name: "limit",
      value: "ROWS",
      default: 20,
      min: 0,
      max: LIMITS.resultRowsMax,
      help: "maximum rows to show per table; all rows are counted",
    },
    { kind: "boolean", name: "all-rows", default: false, help: "show every row that differs" },
    { kind: "boolean", name: "json", default: false, help: "print one JSON object per line" },
    {
      kind: "boolean",
      name: "exit-code",
      default: false,
      help: `exit with code ${EXIT_DIFFERENT} if there are differences`,
    },
  ],
  examples: [
    "walraft diff shop shop-test",
    "walraft diff shop@10m",
    'walraft diff "shop@yesterday 14:30" shop@1h --table orders --all-rows',
  ],
  notes:
    `Rows are matched by primary key, or by rowid if there is none. Added rows are marked +, removed rows -, and
changed rows ~. If <from> names a time before the database existed, the comparison starts at its creation.`,
  timeout: { ...UPLOAD, help: "time limit for counting the differences" },
  read({ from, to, ...given }) {
    const before = readSide(from);
    if (to !== undefined) return { ...given, from: before, to: readSide(to) };
    if (before.asOf !== undefined) return { ...given, from: before, to: { ...before, asOf: undefined } };
    throw new UsageError(
      `Cannot compare ${from} with itself; specify a second database, or a time such as ${from}@10m`,
    );
  },
  endsWithReader: true,
  async run({ from, to, table, limit, allRows, json, exitCode, timeoutMs }, { client, output, signal }) {
    const database = client.database(to.database);
    const options: DiffAllOptions = {
      from: from.database,
      asOf: to.asOf,
      table,
      timeoutMs,
      signal,
    };
    const compare = async (fromAsOf: AsOf | undefined) => {
      const whole = allRows ? await database.diffAll({ ...options, fromAsOf }) : undefined;
      return { whole, diff: whole ?? await database.diff({ ...options, fromAsOf, limit }) };
    };
    const { whole, diff } = await compare(from.asOf).catch(async (error) => {
      const createdIndex = isWalraftError(error) ? error.details.created_index : undefined;
      if (createdIndex === undefined) throw error;
      const result = await compare(createdIndex);
      output.stderr(`${from.database} did not exist at that time; the comparison starts at its creation.\n`);
      return result;
    });
    const format = json ? AS_JSON : AS_TEXT;
    output.stdout(format.head(diff, from.database, to.database));
    if (whole === undefined) printListed(diff, format, output);
    else await printAll(whole.rows, format, output);
    noteCorruptFiles([...diff.from.damagedFiles, ...diff.to.damagedFiles], output);
    return exitCode && diff.schema.length + diff.tables.length > 0 ? EXIT_DIFFERENT : EXIT.ok;
  },
});

/** Parses DATABASE or DATABASE@TIME. Database names cannot contain `@`. Throws UsageError. */
function readSide(word: string): Side {
  const at = word.indexOf("@");
  if (at === -1) return { database: word, asOf: undefined };
  const asOf = readPointInTime(word.slice(at + 1));
  if (asOf !== undefined) checkNotFuture(asOf);
  if (at > 0 && asOf !== undefined) return { database: word.slice(0, at), asOf };
  throw new UsageError(
    `Cannot compare "${word}": use DATABASE@TIME, with a log index or a time such as ${TIME_EXAMPLE} or 10m`,
  );
}

function printListed({ tables }: Diff, format: DiffFormat, output: Output): void {
  for (const table of tables) {
    const rows = table.rows.map((row) => format.row(table, row)).join("");
    const more = table.added + table.changed + table.removed - table.rows.length;
    output.stdout(format.table(table) + rows + (more > 0 && rows !== "" ? format.more(more) : ""));
  }
}

async function printAll(
  rows: AsyncIterable<{ table: TableDiff; row: RowDiff }>,
  format: DiffFormat,
  output: Output,
): Promise<void> {
  let last: TableDiff | undefined;
  let text = "";
  for await (const { table, row } of rows) {
    text += (table === last ? "" : format.table(table)) + format.row(table, row);
    last = table;
    if (text.length < PRINTED_LENGTH_MAX) continue;
    output.stdout(text);
    text = "";
  }
  output.stdout(text);
}
