import { isDeepStrictEqual } from "node:util";
import type { Change, SqlValue } from "../../client/mod.ts";
import { ChangeFeed } from "../../client/changes.ts";
import { encodeParameter } from "../../client/values/json_values.ts";
import { UsageError } from "../../common/usage_error.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { formatName, formatRow } from "../diff/diff_text.ts";
import { ChangeLines } from "./change_lines.ts";

/** Reading every row is faster in larger batches, unless the command must decode them. */
const INITIAL_LIMIT = 4_000;

export const CHANGES = clientCommand({
  name: "changes",
  summary: "print or follow inserted, updated and deleted rows",
  args: [DATABASE_ARGUMENT],
  options: [
    {
      kind: "text",
      name: "after",
      value: "POSITION",
      defaultText: "the current index",
      help: "start after this position or log index; 0 starts with every row as an insert",
    },
    {
      kind: "text",
      name: "history",
      value: "ID",
      help: "history ID of a position that does not end in @ID; one from another cluster causes a reset",
    },
    {
      kind: "text",
      name: "consumer",
      value: "NAME",
      help: "start at this named consumer's position, and acknowledge the printed changes",
    },
    { kind: "text", name: "until", value: "INDEX", help: "end at this log index" },
    { kind: "texts", name: "table", value: "TABLE", help: "include only this table; may be repeated" },
    { kind: "boolean", name: "follow", default: false, help: "keep waiting for changes until Ctrl-C" },
    { kind: "boolean", name: "json", default: false, help: "print one JSON object per line" },
  ],
  examples: [
    "walraft changes shop --follow",
    "walraft changes shop --after 1204 --table orders --json",
  ],
  notes:
    `Inserted rows are marked +, deleted rows -, and updated rows ~. The output is the net difference, so a row
that was written several times may appear only once. After a reset, a copy of the data must be read again at
the given index. The position for the next run is printed to standard error.`,
  read({ until, ...given }) {
    if (given.after === undefined && given.consumer === undefined && !given.follow) {
      throw new UsageError("Specify --after POSITION for earlier changes, or --follow for new ones");
    }
    if (until === undefined || /^[1-9]\d{0,14}$/.test(until)) {
      return { ...given, until: until === undefined ? undefined : Number(until) };
    }
    throw new UsageError(`Cannot use "${until}" for --until: it must be a log index`);
  },
  endsBySignal: true,
  endsWithReader: true,
  async run({ database, after, history, consumer, until, table, follow, json }, { client, output, signal }) {
    const tables = table.length === 0 ? undefined : table;
    const feed = client.database(database).changes({
      after,
      history,
      consumer,
      until,
      tables,
      follow,
      limit: json && after === "0" ? INITIAL_LIMIT : undefined,
      integers: "bigint",
      signal,
    });
    const lines = new ChangeLines();
    if (json) ChangeFeed.useParser(feed, lines);
    let position = after === undefined || history === undefined || after.includes("@")
      ? after
      : `${after}@${history}`;
    for await (const batch of feed.batches()) {
      output.stdout(lines.text + batch.changes.map(json ? toJson : toText).join(""));
      position = batch.position;
    }
    if (position !== undefined && consumer === undefined) {
      output.stderr(`To continue, pass --after ${position}\n`);
    }
    return signal.aborted && !follow ? EXIT.interrupted : EXIT.ok;
  },
});

/** The feed returns integers as bigints, so a whole number is a REAL. */
function markReal(value: SqlValue): SqlValue | { real: number } {
  return Number.isSafeInteger(value) ? { real: value as number } : value;
}

/** Values use the HTTP API's encoding. They are replaced in place. */
export function toJson(change: Change): string {
  for (const row of change.op === "reset" ? [] : [change.key, change.old, change.new]) {
    const values: Record<string, unknown> = row ?? {};
    for (const name of Object.keys(values)) {
      const value = values[name] as SqlValue;
      if (typeof value !== "string") values[name] = encodeParameter(markReal(value), name);
    }
  }
  return `${JSON.stringify(change)}\n`;
}

const RESET_REASONS = {
  schema: "a table was created, dropped or altered",
  replaced: "the database was created, restored or rolled back",
  expired: "the history has expired, or only an older token or an admin token may read it",
  too_large: "a change does not fit in a response",
};

const DIFF_CHANGES = { insert: "added", update: "changed", delete: "removed" } as const;

/** Formats a row change like `walraft diff`, after the name of its table. */
function toText(change: Change): string {
  if (change.op === "reset") return `reset at index ${change.index}: ${RESET_REASONS[change.reason]}\n`;
  const { op, table, key } = change;
  const rows = [change.old, change.new].map((row) => row && { ...key, ...row });
  const columns = Object.keys((rows[0] ?? rows[1])!);
  const [before = null, after = null] = rows.map((row) => row && Object.values(row).map(markReal));
  const differs = [...columns.keys()].filter((at) => !isDeepStrictEqual(before?.[at], after?.[at]));
  const shape = { columns, key: Object.keys(key).map((name) => columns.indexOf(name)) };
  return `${formatName(table)} ${formatRow(shape, { change: DIFF_CHANGES[op], before, after, differs })}`;
}
