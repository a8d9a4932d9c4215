/** The public types for importing and exporting tabular files. */

/** A file that can be read from its beginning more than once. */
export interface FileSource {
  /** The name to show in messages. */
  readonly name: string;
  /** The file size, or undefined if it is not known in advance. */
  readonly bytes: number | undefined;
  open(): ReadableStream<Uint8Array<ArrayBuffer>>;
}

export type FileFormat = "csv" | "json" | "ndjson";

/**
 * A column's type. `date` is ISO 8601 text, which SQLite's date functions accept. `any` keeps the type of
 * each JSON value.
 */
export type ColumnType = "text" | "integer" | "real" | "date" | "blob" | "any";

/**
 * Options for reading a file. If an option is omitted, its value is detected automatically or the user is
 * asked for it.
 */
export interface ReadOptions {
  readonly format?: FileFormat;
  /** A `TextDecoder` label, such as `windows-1252`. Default: what the byte order mark declares, or UTF-8. */
  readonly encoding?: string;
  /** One character, `tab`, or `none` for a file with one column. */
  readonly delimiter?: string;
  /** The quote character. If it is the empty string, quotes are ordinary characters. */
  readonly quote?: string;
  /**
   * The escape character in quoted cells, such as `\`. It can escape a quote or another escape character. By
   * default, quotes are escaped by doubling them.
   */
  readonly escape?: string;
  /** The character that starts a comment line, or `none` if such lines are data. */
  readonly comment?: string;
  /** Whether the first row contains the column names. */
  readonly header?: boolean;
  /** The number of leading rows to skip. */
  readonly skip?: number;
  readonly decimal?: "." | ",";
  /** Whether the day or the month comes first in dates such as 01/02/2024. */
  readonly dates?: "dmy" | "mdy";
  /**
   * How to handle rows with too few or too many cells. `fit` pads them with NULL or truncates them, and
   * `skip` omits them.
   */
  readonly uneven?: "fit" | "skip";
  /** How unquoted empty cells are stored. Default: `null`. */
  readonly empty?: "null" | "text";
  /** Whether CSV rows without any value are loaded as rows of NULLs. */
  readonly blank?: "keep" | "skip";
  /** A string that represents NULL, such as `NA`. */
  readonly nullText?: string;
  /** If a JSON file has several arrays, the key of the array to load. */
  readonly key?: string;
  /** Types that override the inferred ones, keyed by column name. */
  readonly types?: Readonly<Record<string, ColumnType>>;
  /** The existing table that receives the rows. Its columns determine how values are read. */
  readonly target?: TargetTable | undefined;
  /** Maps a file column's name to the name of its `target` column, if the two names differ. */
  readonly renamed?: ReadonlyMap<string, string>;
}

/**
 * The kind of data that a declared type implies. `numeric` stands for any unrecognized type name. The kinds
 * `boolean`, `decimal`, `date` and `numeric` have NUMERIC affinity. `blob` and `untyped` columns do not
 * convert values.
 */
export type TargetKind =
  | "text"
  | "integer"
  | "real"
  | "boolean"
  | "decimal"
  | "date"
  | "numeric"
  | "blob"
  | "untyped";

export interface TargetColumn {
  readonly name: string;
  /** The declared type. */
  readonly type: string;
  readonly kind: TargetKind;
  readonly isGenerated: boolean;
  /** False for NOT NULL columns and for the rowid. */
  readonly isNullable: boolean;
  /** The default expression of a NOT NULL column. An import uses it in place of missing values. */
  readonly fallback: string | undefined;
}

export interface TargetTable {
  /** The table name, capitalized as in the schema. */
  readonly name: string;
  readonly columns: readonly TargetColumn[];
}

/** How one column of a file will be stored. Callers may change `name` and `type`. */
export interface ColumnPlan {
  readonly name: string;
  readonly type: ColumnType;
  /** The column's position in the file's rows. */
  readonly position: number;
  /** Up to three sample values, as written in the file. */
  readonly examples: readonly string[];
  /** A human-readable reason for the type. */
  readonly why: string;
  readonly decimal: "." | ",";
  readonly dates: "dmy" | "mdy";
  /** The column of an existing table that receives the values. */
  readonly target?: TargetColumn;
  /**
   * Set if the storage class is chosen separately for each CSV cell. If `numbers` is false, cells that look
   * like numbers are stored as text.
   */
  readonly mixed?: { readonly numbers: boolean };
}

/** A value and its line in the file, for messages. */
export interface Place {
  readonly line: number;
  readonly value: string;
}

/** The text of `ColumnPlan.why` when the user chose the column's type. */
export const CHOSEN = "you chose this type";

/** An ambiguity in the file. To resolve it, inspect the file again with `option` set to one of the choices. */
export interface Question {
  readonly option:
    | "decimal"
    | "dates"
    | "header"
    | "uneven"
    | "key"
    | "delimiter"
    | "skip"
    | "comment"
    | "type";
  /** A description of the ambiguity, including the line and value. */
  readonly text: string;
  readonly choices: readonly { readonly value: string; readonly meaning: string }[];
}

/** How a file is split into rows and cells. Every pass over the file uses the same layout. */
export interface FileLayout {
  readonly format: FileFormat;
  /** A `TextDecoder` label. */
  /** The first bytes after decompression, which include any byte order mark. */
  readonly start: Uint8Array;
  /** The encoding that the user specified. */
  readonly encoding: string | undefined;
  readonly isCompressed: boolean;
  /** The CSV delimiter. */
  readonly delimiter: string;
  readonly quote: string;
  readonly escape: string;
  readonly comment: string | undefined;
  /** Whether spaces after a delimiter are ignored. */
  readonly spaced: boolean;
  /** The number of rows above the header, such as a title or `sep=;`. */
  readonly skip: number;
  readonly header: boolean;
  /** Which blank rows are loaded. With `inner`, all blank rows are loaded except those at the end of the file. */
  readonly blank: "keep" | "inner" | "skip";
  /** Whether rows record which cells were quoted. Quoted cells are stored as text in an untyped column. */
  readonly tracksQuotes: boolean;
  /** The CSV column names or JSON keys. */
  readonly names: readonly string[];
  /**
   * The nesting depth of JSON rows: 0 for top-level objects, 1 inside an array, and 2 inside an array in an
   * object.
   */
  readonly rowDepth: 0 | 1 | 2;
  readonly key: string | undefined;
}

/** The result of inspecting a file before it is imported. */
export interface Inspection {
  readonly layout: FileLayout;
  readonly columns: readonly ColumnPlan[];
  readonly rows: number;
  /** Ambiguities that must be resolved before the file can be imported. */
  readonly questions: readonly Question[];
  /** Human-readable notes about skipped input and assumptions. */
  readonly notes: readonly string[];
  readonly uneven: "fit" | "skip";
  readonly empty: "null" | "text";
  readonly nullText: string | undefined;
  /** The options that produced this result. */
  readonly options: ReadOptions;
}

/** Adds the response to a question to the options. A response to `type` has the form `COLUMN=TYPE`. */
export function withResponse(options: ReadOptions, option: Question["option"], value: string): ReadOptions {
  if (option === "type") {
    const at = value.lastIndexOf("=");
    return {
      ...options,
      types: { ...options.types, [value.slice(0, at)]: value.slice(at + 1) as ColumnType },
    };
  }
  return {
    ...options,
    [option]: option === "header" ? value === "true" : option === "skip" ? Number(value) : value,
  };
}

/** A file cannot be parsed, or a value does not fit its column. The message gives the line. */
export class TabularError extends Error {
  override name = "TabularError";
}
