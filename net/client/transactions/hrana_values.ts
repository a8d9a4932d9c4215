/** Converts statements and results to and from Hrana, libSQL's protocol. */
import { encodeParameters, toRowObjects } from "../values/json_values.ts";
import type { SqlStatement, SqlValue, StatementResult, WriteOptions } from "../values/row_types.ts";
import { invalidArgument } from "../walraft_error.ts";

type Encoded = ReturnType<typeof encodeParameters> extends infer E
  ? E extends readonly (infer V)[] ? V : never
  : never;

type HranaValue =
  | { readonly type: "null" }
  | { readonly type: "integer" | "text"; readonly value: string }
  | { readonly type: "float"; readonly value: number }
  | { readonly type: "blob"; readonly base64: string };

/** `JSON.stringify` writes a negative zero as 0, so a request has its raw JSON text instead. */
type HranaArgument = HranaValue | { readonly type: "float"; readonly value: object };

export interface HranaStatement {
  readonly sql: string;
  readonly args?: readonly HranaArgument[];
  readonly named_args?: readonly { readonly name: string; readonly value: HranaArgument }[];
}

export interface HranaResult {
  readonly cols: readonly { readonly name: string; readonly decltype: string | null }[];
  readonly rows: readonly (readonly HranaValue[])[];
  readonly affected_row_count: number;
  readonly last_insert_rowid: string | null;
}

/** @throws WalraftError invalid_argument */
export function toHranaStatement({ sql, params }: SqlStatement, path: string): HranaStatement {
  const encoded = encodeParameters(params ?? [], path);
  if (Array.isArray(encoded)) {
    return {
      sql,
      args: encoded.map((value, i) => toHrana(value, `${path}[${i}]`)),
    };
  }
  const named = Object.entries(encoded);
  return {
    sql,
    named_args: named.map(([name, value]) => ({ name, value: toHrana(value, `${path}.${name}`) })),
  };
}

function toHrana(value: Encoded, path: string): HranaArgument {
  if (value === null) return { type: "null" };
  if (typeof value === "string") return { type: "text", value };
  if (typeof value === "boolean") return { type: "integer", value: value ? "1" : "0" };
  if (typeof value === "number") {
    return Number.isInteger(value) ? { type: "integer", value: String(value) } : { type: "float", value };
  }
  if ("int64" in value) return { type: "integer", value: String(value.int64) };
  if ("base64" in value) return { type: "blob", base64: String(value.base64) };
  const real = Number(value.real);
  if (Object.is(real, -0)) {
    return { type: "float", value: (JSON as JSON & { rawJSON(text: string): object }).rawJSON("-0.0") };
  }
  if (Number.isFinite(real)) return { type: "float", value: real };
  throw invalidArgument(`Cannot bind ${path} in a transaction: libSQL's protocol cannot represent ${real}`);
}

function fromHrana(value: HranaValue, isExact: boolean): SqlValue {
  switch (value.type) {
    case "null":
      return null;
    case "integer":
      return isExact ? BigInt(value.value) : toInteger(value.value);
    case "blob":
      return Uint8Array.fromBase64(value.base64);
    default:
      return value.value;
  }
}

function toInteger(digits: string): number | bigint {
  const number = Number(digits);
  return Number.isSafeInteger(number) ? number : BigInt(digits);
}

export function toStatementResult<Row extends object>(
  { cols, rows, affected_row_count: changes, last_insert_rowid: rowid }: HranaResult,
  { rows: shape = "objects", integers = "number" }: Pick<WriteOptions, "rows" | "integers">,
): StatementResult<Row> {
  const columns = cols.map(({ name }) => name);
  const arrays = rows.map((row) => row.map((value) => fromHrana(value, integers === "bigint")));
  return {
    changes,
    lastInsertRowid: toInteger(rowid ?? "0"),
    rows: (shape === "arrays" ? arrays : toRowObjects(arrays, columns)) as unknown as Row[],
    columns,
    types: cols.map(({ decltype }) => decltype),
  };
}
