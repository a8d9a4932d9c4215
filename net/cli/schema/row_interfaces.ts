/** Generates TypeScript interfaces from table columns. */

/** The type in which the client returns integers. */
export type IntegerType = "number" | "bigint";

export interface ColumnInfo {
  readonly relation: string;
  readonly name: string;
  /** The declared type, or an empty string if there is none. */
  readonly type: string;
  readonly isNullable: boolean;
  /** The SQL of its DEFAULT clause. */
  readonly defaultSql: string | null;
}

/**
 * The first pattern that matches the declared type decides. Names that SQLite does not know have numeric affinity, so a DATETIME
 * or JSON column stores `'12'` as a number, and a DECIMAL column stores `2.0` as an integer.
 */
const TYPES: readonly (readonly [RegExp, readonly string[]])[] = [
  [/INT|SERIAL/, ["integer"]],
  [/CHAR|CLOB|TEXT|UUID/, ["string"]],
  [/STRING|DATE|TIME|JSON|ENUM/, ["string", "number", "integer"]],
  [/BLOB|BINARY/, ["Uint8Array"]],
  [/BOOL/, ["integer"]],
  [/REAL|FLOA|DOUB/, ["number"]],
  [/DEC|NUM/, ["number", "integer"]],
];
/** Defaults that remain strings in a numeric column, as in `BOOLEAN DEFAULT 'false'`. */
const STRING_DEFAULT = /^(?:'(?![+-]?\d+(?:\.\d*)?')|current_(?:date|time)|(?:date|time|datetime)\s*\()/i;
/** The type of a column that can hold any value. */
const ANY = "SqlValue";

/** @param columns the columns of all tables and views, grouped by relation */
export function rowInterfaces(
  database: string,
  columns: readonly ColumnInfo[],
  integers: IntegerType,
): string {
  const relations = Map.groupBy(columns, ({ relation }) => relation);
  const names = interfaceNames([...relations.keys()]);
  const interfaces = [...relations].map(([relation, own]) => {
    const fields = own.map((column) => `  ${propertyName(column.name)}: ${typeOf(column, integers)};\n`);
    return `export interface ${names.get(relation)} {\n${fields.join("")}}\n`;
  });
  const head = `// The rows of ${database}, as \`walraft types ${database}\` prints them.\n`;
  const needs = interfaces.some((text) => text.includes(`: ${ANY}`));
  return [head + (needs ? `import type { ${ANY} } from "walraft";\n` : ""), ...interfaces].join("\n");
}

function typeOf({ type, isNullable, defaultSql }: ColumnInfo, integers: IntegerType): string {
  const declared = type.toUpperCase();
  const found = TYPES.find(([pattern]) => pattern.test(declared))?.[1];
  if (found === undefined) return ANY;
  const names = new Set(found.map((name) => name === "integer" ? integers : name));
  if (STRING_DEFAULT.test(defaultSql ?? "")) names.add("string");
  if (isNullable) names.add("null");
  return [...names].join(" | ");
}

/** Converts names to PascalCase, such as `order item` to `OrderItem`. Duplicates get a numeric suffix. */
function interfaceNames(relations: readonly string[]): ReadonlyMap<string, string> {
  const taken = new Set([ANY]);
  return new Map(relations.map((relation) => {
    const words = relation.split(/[^\p{L}\p{N}]+/u).filter((word) => word !== "");
    const joined = words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join("");
    const base = /^\p{L}/u.test(joined) ? joined : `Table${joined}`;
    let name = base;
    for (let i = 2; taken.has(name); i++) name = `${base}${i}`;
    taken.add(name);
    return [relation, name];
  }));
}

function propertyName(name: string): string {
  return /^[\p{L}_$][\p{L}\p{N}_$]*$/u.test(name) ? name : JSON.stringify(name);
}
