/** Generates TypeScript interfaces from table columns. */

/** The JavaScript type that the client uses for integers. */
export type IntegerType = "number" | "bigint";

export interface ColumnInfo {
  readonly relation: string;
  readonly name: string;
  /** The declared type, or an empty string if there is none. */
  readonly type: string;
  readonly isNullable: boolean;
  /** Whether the column is an alias for the rowid. */
  readonly isRowid?: boolean;
  readonly isGenerated?: boolean;
  /** Whether the column belongs to an FTS5 table. */
  readonly isFullText?: boolean;
  /** The SQL of the column's DEFAULT clause. */
  readonly defaultSql: string | null;
  /** The literal types of all non-null values that the column allows, if they are known. */
  readonly union?: readonly string[] | undefined;
  /** The types of the non-null values, if the user has replaced the declared type. */
  readonly override?: readonly string[];
}

/**
 * Maps declared column types to TypeScript types, using the first pattern that matches. SQLite gives numeric
 * affinity to type names that it does not recognize. For example, a DATETIME or JSON column stores `'12'` as
 * a number, and a DECIMAL column stores `2.0` as an integer.
 */
const TYPES: readonly (readonly [RegExp, readonly string[]])[] = [
  [/INT|SERIAL/, ["integer"]],
  [/CHAR|CLOB|TEXT|UUID/, ["string"]],
  [/STRING|DATE|TIME|JSON|ENUM/, ["string", "number", "integer"]],
  [/BLOB|BINARY|^FLOAT32 *\(/, ["Uint8Array"]],
  [/BOOL/, ["integer"]],
  [/REAL|FLOA|DOUB/, ["number"]],
  [/DEC|NUM/, ["number", "integer"]],
];
/** Matches default values that are stored as strings even in a numeric column, as in `BOOLEAN DEFAULT 'false'`. */
const STRING_DEFAULT = /^(?:'(?![+-]?\d+(?:\.\d*)?')|current_(?:date|time)|(?:date|time|datetime)\s*\()/i;
/** Matches the declared types of vector columns. */
const VECTOR = /^(?:F32_BLOB|FLOAT32 *\()/i;
/** The type of a column that can hold any value. */
const ANY = "SqlValue";

/** Returns one interface for each table and view. */
export function rowInterfaces(
  columns: readonly ColumnInfo[],
  integers: IntegerType,
  names: TypeNames,
): string[] {
  return [...Map.groupBy(columns, ({ relation }) => relation)].map(([relation, own]) =>
    interfaceText(names.add(relation), own.map((column) => [column.name, typeOf(column, integers)]))
  );
}

/** Returns Kysely's map of tables, which also shows the columns that an insert may or must omit. */
export function kyselyTables(
  columns: readonly ColumnInfo[],
  integers: IntegerType,
  names: TypeNames,
): string {
  const fieldOf = (column: ColumnInfo): [string, string] => {
    const type = typeOf(column, integers);
    if (column.isGenerated) return [column.name, `kysely.GeneratedAlways<${type}>`];
    const isOptional = column.isRowid || column.defaultSql !== null;
    if (VECTOR.test(column.type) && column.override === undefined) {
      const input = `${type} | Float32Array`;
      return [
        column.name,
        `kysely.ColumnType<${type}, ${input}${isOptional ? " | undefined" : ""}, ${input}>`,
      ];
    }
    return [column.name, isOptional ? `kysely.Generated<${type}>` : type];
  };
  const searchFields: Fields = [
    ["rowid", `kysely.Generated<${integers}>`],
    ["rank", "kysely.GeneratedAlways<number>"],
  ];
  const fieldsOf = (own: readonly ColumnInfo[]): Fields => [
    ...own.map(fieldOf),
    ...own[0]!.isFullText ? searchFields : [],
  ];
  const relations = [...Map.groupBy(columns, ({ relation }) => relation)];
  return interfaceText(
    names.add("DB"),
    relations.map(([relation, own]) => [relation, objectText(fieldsOf(own), "  ")]),
  );
}

type Fields = Iterable<readonly [name: string, type: string]>;

export function interfaceText(name: string, fields: Fields): string {
  return `export interface ${name} ${objectText(fields, "")}\n`;
}

function objectText(fields: Fields, indent: string): string {
  return `{\n${
    [...fields].map(([name, type]) => `${indent}  ${propertyName(name)}: ${type};\n`).join("")
  }${indent}}`;
}

function typeOf(column: ColumnInfo, integers: IntegerType): string {
  const names = typeNames(column, integers);
  return names === undefined ? ANY : [...new Set(names), ...(column.isNullable ? ["null"] : [])].join(" | ");
}

/** Returns the TypeScript types of a column's non-null values, or undefined if it can hold any value. */
export function typeNames(column: ColumnInfo, integers: IntegerType): readonly string[] | undefined {
  if (column.override !== undefined) return column.override.includes(ANY) ? undefined : column.override;
  return column.union ?? valueTypes(column)?.map((name) => name === "integer" ? integers : name);
}

/** Like `typeNames`, but without literal types, and with `integer` for integers. */
export function valueTypes({ type, defaultSql, override }: ColumnInfo): readonly string[] | undefined {
  if (override !== undefined) return override.includes(ANY) ? undefined : override.flatMap(valueTypesOf);
  const found = TYPES.find(([pattern]) => pattern.test(type.toUpperCase()))?.[1];
  return found && STRING_DEFAULT.test(defaultSql ?? "") ? [...found, "string"] : found;
}

function valueTypesOf(typeName: string): string[] {
  if (typeName === "number") return ["number", "integer"];
  if (typeName === "string" || typeName.startsWith('"')) return ["string"];
  return [typeName.endsWith("Array") ? "Uint8Array" : "integer"];
}

/** Returns a warning for each column that may hold binary JSON, which its generated type excludes. */
export function jsonbWarnings(columns: readonly ColumnInfo[]): string[] {
  return columns
    .filter(({ type, override }) => /JSON.?B/i.test(type) && override === undefined)
    .map(({ relation, name, type, isNullable }) =>
      `${relation}.${name} is declared ${type} and typed as JSON text, but jsonb() values are Uint8Array; state ` +
      `its type in the --overrides file, as in "-- @column ${relation}.${name}: Uint8Array${
        isNullable ? " | null" : ""
      }"`
    );
}

/** The names of one file's interfaces. */
export class TypeNames {
  readonly #taken: Set<string>;

  constructor(imported: readonly string[]) {
    this.#taken = new Set(imported);
  }

  /** Converts a name to PascalCase, such as `order item` to `OrderItem`. Duplicates get a numeric suffix. */
  add(original: string): string {
    const words = original.split(/[^\p{L}\p{Nd}\p{Nl}]+/u).filter((word) => word !== "");
    const joined = words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join("");
    const base = /^\p{L}/u.test(joined) ? joined : `Table${joined}`;
    let name = base;
    for (let i = 2; this.#taken.has(name); i++) name = `${base}${i}`;
    this.#taken.add(name);
    return name;
  }
}

export function propertyName(name: string): string {
  return /^[\p{L}_$][\p{L}\p{Nd}_$]*$/u.test(name) ? name : JSON.stringify(name);
}
