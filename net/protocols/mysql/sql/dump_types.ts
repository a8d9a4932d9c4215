/**
 * Chooses the column types that SHOW CREATE TABLE reports where nothing has enforced the declared ones. Dumps turn
 * strict mode off, so a reload would silently change every value that does not fit its type.
 */
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { unsupported } from "../failure.ts";
import { PREFIX } from "../functions/mysql_functions.ts";
import { isTemporal, membersOf, scaleOf, type TemporalType, TEXT, typeOfDeclared } from "../values/types.ts";
import { typeArgument } from "./expressions/conversions.ts";
import { quoted } from "./literals.ts";
import type { Column } from "./table_facts.ts";

const STORAGE_CLASSES = ["integer", "real", "text", "blob"] as const;

/** For each storage class, the SQL condition that a value survives a reload. It is absent if none does. */
type Conditions = Partial<Record<typeof STORAGE_CLASSES[number], string>>;

/** A column, with the facts that `information_schema` reports about it. */
export interface ShownColumn {
  readonly column: Column;
  readonly type: string;
  readonly isPrimary: boolean;
}

/** SQLite's type for mixed numbers and strings, which converts no value here. MySQL rejects it. */
const MIXED = "any";
const DECIMAL = "decimal(25,6)";
/** MySQL's limits for TEXT and BLOB types, by name prefix. walraft does not enforce them, but MySQL may load the dump. */
const CAPACITIES: Readonly<Record<string, number>> = { tiny: 0xff, "": 0xffff, medium: 0xff_ffff };
/** Matches a default that yields a string, which a numeric type would change. */
const TEXT_DEFAULT = /^(?:CURRENT_|'(?![-\d.]+')|date(?:time)?\b)/i;

export function isUnenforced({ isMarked, declared }: Column): boolean {
  return !isMarked || declared === MIXED;
}

/**
 * Returns the new types, by column name.
 * @param readRow returns the only row of a query
 * @throws MysqlFailure if no type keeps all values of a column
 */
export async function widenedTypes(
  table: string,
  columns: readonly ShownColumn[],
  readRow: (sql: string) => Promise<readonly unknown[]>,
): Promise<Map<string, string>> {
  const scan = async (aggregates: readonly string[]): Promise<readonly unknown[]> =>
    aggregates.length === 0
      ? []
      : await readRow(`SELECT ${aggregates.join(", ")} FROM main.${quoteName(table)}`);
  // Most columns fit their first type, and testing the others takes several times as long.
  const fitsFirst = await scan(columns.map((shown) => `min(${maskSql(shown, 1)} & 1)`));
  const rest = columns.filter((_, at) => fitsFirst[at] === 0);
  const row = await scan(rest.map((shown) => `json_group_array(DISTINCT ${maskSql(shown, Infinity)})`));
  return new Map(columns.flatMap((shown) => {
    const masks: number[] = rest.includes(shown) ? JSON.parse(String(row[rest.indexOf(shown)])) : [];
    const type = candidatesOf(shown).find((_, bit) => masks.every((mask) => (mask >> bit & 1) === 1));
    if (type !== undefined) return type === shown.type ? [] : [[shown.column.name, type] as const];
    throw unsupported(
      `A dump of the column ${shown.column.table}.${shown.column.name} (no MySQL type keeps all of its values; ` +
        "give them one storage class, and remove infinities, invalid UTF-8 and NULL keys, or use walraft backup)",
    );
  }));
}

/** Lists the types in order of preference. */
function candidatesOf({ column, type }: ShownColumn): readonly string[] {
  const { kind } = typeOfDeclared(type, "sensitive");
  const numbers = kind === "double" || kind === "decimal"
    ? ["double", DECIMAL, "bigint"]
    : ["bigint", "double", DECIMAL];
  return [
    // SQLite's INTEGER has 64 bits, and MySQL requires the same type on both sides of a foreign key.
    type === "int" ? "bigint" : type,
    ...kind === "datetime" ? [type.replace("timestamp", "datetime"), "datetime(6)"] : [],
    ...TEXT_DEFAULT.test(column.defaultSql ?? "") ? [] : numbers,
    // MySQL can index a VARCHAR without a prefix.
    ...kind === "json" ? [] : ["varchar(255)"],
    "longtext",
    "longblob",
    MIXED,
  ];
}

/** Returns SQL for a bit mask of the column's first `count` types. A bit is set if its type keeps the row's value. */
function maskSql(shown: ShownColumn, count: number): string {
  const value = quoteName(shown.column.name);
  const candidates = candidatesOf(shown).slice(0, count).map((type) => conditionsOf(type, value, shown.type));
  const text = typeArgument(TEXT);
  const isAscii = `length(${value}) = octet_length(${value}) AND ${value} NOT GLOB '*[^ -~]*'`;
  const required: Conditions = {
    real: `abs(${value}) < 9e999`,
    // A result has replacement characters in place of invalid UTF-8, and so does this conversion.
    text: `${isAscii} OR ${PREFIX}convert(${value}, ${text}, ${text}) = +${value} COLLATE BINARY`,
  };
  const cases = STORAGE_CLASSES.map((storage) => {
    const bits = candidates.flatMap(({ [storage]: fits }, bit) =>
      fits === undefined ? [] : `iif(${fits}, ${1 << bit}, 0)`
    );
    return `WHEN '${storage}' THEN iif(${required[storage] ?? 1}, ${bits.join(" + ") || 0}, 0)`;
  });
  // SQLite allows NULL in most primary keys, but a reload would replace it.
  return `CASE typeof(${value}) ${cases.join(" ")} ELSE ${shown.isPrimary ? 0 : -1} END`;
}

/** @param declared the column's present type, which determines how a result prints its values */
function conditionsOf(name: string, value: string, declared: string): Conditions {
  const type = typeOfDeclared(name, "sensitive");
  const source = typeOfDeclared(declared, "sensitive");
  const size = Number(/\((\d+)/.exec(name)?.[1] ?? 1);
  const capacity = CAPACITIES[name.replace(/(?:text|blob)$/, "")];
  const fitsCapacity = capacity === undefined ? "1" : `octet_length(${value}) <= ${capacity}`;
  // A result pads a time to its declared number of decimals.
  const isVerbatim = isTemporal(source) && source.scale > 0
    ? `(${value} GLOB '*[^0-9:. -]*' OR ${value} NOT GLOB '*:*' OR ${value} GLOB '*.${
      "?".repeat(source.scale)
    }')`
    : "1";
  const isFraction = `${value} <> CAST(${value} AS INTEGER)`;
  const isShort = `${value} BETWEEN -1e15 AND 1e15`;
  switch (type.kind) {
    case "integer": {
      if (name === "year") return { integer: `${value} BETWEEN 1901 AND 2155` };
      const isBits = name.startsWith("bit");
      const limit = 2n ** BigInt(isBits ? Math.min(size, 63) : type.bits);
      return { integer: `${value} BETWEEN ${isBits || type.isUnsigned ? 0 : -limit} AND ${limit - 1n}` };
    }
    case "decimal": {
      const limit = `1e${Math.min(size, 15) - type.scale}`;
      const isInRange = `${value} < ${limit} AND ${value} ${
        name.includes("unsigned") ? ">= 0" : `> -${limit}`
      }`;
      return {
        integer: isInRange,
        real: `${isInRange} AND ${isFraction} AND round(${value}, ${type.scale}) = ${value}`,
      };
    }
    case "double":
      return name === "double" ? { real: "1" } : {};
    case "date":
    case "datetime":
    case "time":
      return { text: isStoredTemporal(value, type, name.startsWith("timestamp"), scaleOf(source) > 0) };
    case "binary":
      return { blob: name.includes("binary") ? `length(${value}) = ${size}` : fitsCapacity };
    case "text": {
      const isTrimmed = `${value} NOT LIKE '% '`;
      if (type.members !== undefined || type.flags !== undefined) {
        return {
          text: `+${value} COLLATE BINARY IN (${membersOf(name).map(quoted).join()}) AND ${isTrimmed}`,
        };
      }
      if (name.endsWith("text")) return { text: `${fitsCapacity} AND ${isVerbatim}` };
      // `length` stops at a NUL character.
      const fits = `length(${value}) <= ${size} AND NOT instr(${value}, char(0)) AND ${isVerbatim}`;
      return { text: name.startsWith("char") ? `${fits} AND ${isTrimmed}` : fits };
    }
    case "unknown":
      // This type has numeric affinity, which restores the numbers that a dump has quoted.
      return {
        // With decimal places, a long integer would be read as a double.
        integer: source.kind === "decimal" && source.scale > 0 ? isShort : "1",
        real: isFraction,
        text: `+${value} <> CAST(${value} AS NUMERIC) AND ${isVerbatim}`,
      };
    default:
      // A JSON column would reformat its documents.
      return {};
  }
}

/**
 * Returns the condition that a string has the form in which a marked table stores this type.
 * @param isPadded whether results pad the fraction, so that no client can see the stored number of zeros
 */
function isStoredTemporal(
  value: string,
  type: TemporalType,
  isTimestamp: boolean,
  isPadded: boolean,
): string {
  const zeros = { date: "0000-00-00", datetime: "0000-00-00 00:00:00", time: "00:00:00" }[type.kind];
  const whole = `substr(${value}, 1, ${zeros.length})`;
  const fraction = `substr(${value}, ${zeros.length + 1})`;
  const range = isTimestamp ? ` AND ${whole} BETWEEN '1970-01-01 00:00:01' AND '2038-01-19 03:14:07'` : "";
  // The modifier normalizes a date such as February 30.
  const isValid = `${whole} = '${zeros}' OR ${type.kind}(${whole}, '+0 days') = ${whole}${range}`;
  const form = isPadded
    ? `length(${fraction}) BETWEEN 2 AND 7`
    : `length(${fraction}) IN (4, 7) AND ${fraction} NOT GLOB '*000'`;
  const hasFraction = `${type.scale} > 0 AND ${form} AND rtrim(${fraction}, '0123456789') = '.'
    AND length(rtrim(${fraction}, '0')) <= ${type.scale + 1} AND ${whole} <> '${zeros}'`;
  return `(${isValid}) AND (${fraction} = '' OR ${hasFraction}) AND NOT instr(${value}, char(0))`;
}
