/**
 * Formats a diff as one JSON object per line. Each object has a `kind`, and values use the HTTP API's
 * encoding.
 */
import type { DiffSide, DiffValue } from "../../client/mod.ts";
import { encodeParameter } from "../../client/values/json_values.ts";
import type { DiffFormat } from "./diff_text.ts";

const line = (kind: string, fields: object): string => `${JSON.stringify({ kind, ...fields })}\n`;

export const AS_JSON: DiffFormat = {
  head: ({ from, to, schema }, fromName, toName) =>
    line("sides", { from: describeSide(fromName, from), to: describeSide(toName, to) }) +
    schema.map((each) => line("schema", each)).join(""),
  table: ({ table, columns, key, added, changed, removed }) =>
    line("table", { table, key: key.map((column) => columns[column]), added, changed, removed }),
  row({ table, columns }, { change, before, after, differs }) {
    const named = (values: readonly DiffValue[] | null): object | null =>
      values && Object.fromEntries(values.map((value, column) => [columns[column], toJson(value)]));
    const names = differs.map((column) => columns[column]);
    return line("row", { table, change, before: named(before), after: named(after), differs: names });
  },
  more: () => "",
};

function describeSide(database: string, { time, index, source }: DiffSide): object {
  return { database, time: time ?? null, index: index ?? null, source };
}

function toJson(value: DiffValue): unknown {
  const isCut = typeof value === "object" && value !== null && "begins" in value;
  return isCut ? { ...value, begins: toJson(value.begins) } : encodeParameter(value, "value");
}
