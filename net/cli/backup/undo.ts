import type { AsOf } from "../../client/mod.ts";
import type { ChangeSearch } from "../../client/undo/recent_changes.ts";
import { UsageError } from "../../common/usage_error.ts";
import { clientCommand } from "../connection/client_command.ts";
import { readPointInTime, TIME_EXAMPLE } from "../options/point_in_time.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";

export const UNDO = clientCommand({
  name: "undo",
  summary: "list recent changes, or reverse one and keep all later writes",
  args: [DATABASE_ARGUMENT, {
    name: "[index]",
    help: "log index of the change; omit it to list the changes",
  }],
  options: [
    {
      kind: "text",
      name: "since",
      value: "TIME",
      help: `list the changes since a time, such as 2h or ${TIME_EXAMPLE}`,
    },
    { kind: "text", name: "until", value: "TIME", help: "list the changes until a time" },
    {
      kind: "texts",
      name: "table",
      value: "TABLE",
      help: "list or undo only this table's changes; can be repeated",
    },
    { kind: "boolean", name: "yes", default: false, help: "apply the undo instead of describing it" },
    { kind: "boolean", name: "sql", default: false, help: "print the undo as a SQL script" },
    {
      kind: "boolean",
      name: "whole-entry",
      default: false,
      help: "undo a log entry even if it combines several transactions, or an unknown number",
    },
    {
      kind: "boolean",
      name: "keep-edited",
      default: false,
      help: "keep the cells that were changed again later, and restore the others",
    },
    {
      kind: "boolean",
      name: "skip-conflicts",
      default: false,
      help: "leave out the rows whose key is taken or whose parent is gone, and the rows that depend on them",
    },
    {
      kind: "texts",
      name: "leave",
      value: "TABLE",
      help: "do not restore this table's rows, and let triggers maintain it; can be repeated",
    },
    {
      kind: "texts",
      name: "restore",
      value: "TABLE",
      help: "restore this table's rows, and suspend the triggers that write to it; can be repeated",
    },
  ],
  examples: ["walraft undo shop --since 2h", "walraft undo shop 8120", "walraft undo shop 8120 --yes"],
  notes:
    `The list shows schema changes first, and then the largest changes: + is inserted, - is deleted and ~ is
updated. An undo is one transaction. It restores the changed cells exactly, or changes nothing and names the rows that
prevent it. Without --yes, the transaction is rolled back. Other writes to the database wait while it runs.`,
  timeout: { defaultMs: 600_000, help: "time limit for each request, and for the transaction" },
  read(given) {
    const { index, since, until, yes, sql, wholeEntry, keepEdited, skipConflicts, leave, restore } = given;
    if (
      index === undefined &&
      (yes || sql || wholeEntry || keepEdited || skipConflicts || leave.length + restore.length > 0)
    ) {
      throw new UsageError(
        `Specify the index of the change to undo; walraft undo ${given.database} lists them`,
      );
    }
    if (index !== undefined && !/^[1-9]\d{0,14}$/.test(index)) {
      throw new UsageError(`Cannot use "${index}" as a log index; to search by time, pass --since`);
    }
    if (index !== undefined && (since ?? until) !== undefined) {
      throw new UsageError("Cannot combine an index with --since or --until, which only limit the list");
    }
    if (yes && sql) throw new UsageError("Specify either --yes or --sql");
    const [from, to] = [readTime(since, "--since"), readTime(until, "--until")];
    const search: ChangeSearch = {
      ...typeof from === "number" ? { firstIndex: from } : from && { since: new Date(from) },
      ...typeof to === "number" ? { lastIndex: to } : to && { until: new Date(to) },
    };
    return { ...given, search, tables: given.table.length === 0 ? undefined : given.table };
  },
  run: async (options, context) => (await import("./undo_command.ts")).runUndoCommand(options, context),
});

function readTime(text: string | undefined, option: string): AsOf | undefined {
  const time = text === undefined ? undefined : readPointInTime(text);
  if (text === undefined || time !== undefined) return time;
  throw new UsageError(
    `Cannot use "${text}" for ${option}: specify a log index or a time, such as 2h or ${TIME_EXAMPLE}`,
  );
}
