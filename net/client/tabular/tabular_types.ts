/** What callers of this folder give and get. */

/** A file that can be read from its beginning more than once. */
export interface FileSource {
  /** For messages. */
  readonly name: string;
  /** Undefined where nobody knows before the end. */
  readonly bytes: number | undefined;
  open(): ReadableStream<Uint8Array<ArrayBuffer>>;
}

export type FileFormat = "csv" | "json" | "ndjson";

/**
 * What a column holds. `date` is text in ISO 8601, which SQLite's date functions understand; `any` keeps what each value of
 * a JSON file is.
 */
export type ColumnType = "text" | "integer" | "real" | "date" | "blob" | "any";

/** How to read a file; each field decides what is otherwise found out, or asked. */
export interface ReadOptions {
  readonly format?: FileFormat;
  /** A label that `TextDecoder` knows, such as `windows-1252`. */
  readonly encoding?: string;
  /** One character, `tab`, or `none` for a file with one column. */
  readonly delimiter?: string;
  /** `""`: quotes are ordinary characters. */
  readonly quote?: string;
  /** What stands before quotes within quotes, and before itself: `\`. Default: quotes are doubled. */
  readonly escape?: string;
  /** Whether the first row holds the names of the columns. */
  readonly header?: boolean;
  /** Rows to leave out at the beginning. */
  readonly skip?: number;
  readonly decimal?: "." | ",";
  /** Day or month first, as in 01/02/2024. */
  readonly dates?: "dmy" | "mdy";
  /** Rows with fewer or more cells than there are columns: `fit` fills them with NULL or cuts them, `skip` leaves them out. */
  readonly uneven?: "fit" | "skip";
  /** What empty cells without quotes are. Default: `null`. */
  readonly empty?: "null" | "text";
  /** Whether CSV rows without any value are loaded as rows of NULLs. */
  readonly blank?: "keep" | "skip";
  /** A text that stands for NULL, such as `NA`. */
  readonly nullText?: string;
  /** Of a JSON file that has several tables: the key of the one that is meant. */
  readonly key?: string;
  /** By the name of the column: instead of what its values look like. */
  readonly types?: Readonly<Record<string, ColumnType>>;
  /** The existing table that receives the rows. Its columns determine how values are read. */
  readonly target?: TargetTable | undefined;
  /** The column of `target` for each column of the file that has a different name. */
  readonly renamed?: ReadonlyMap<string, string>;
}

/**
 * What a declared type is meant to hold. `boolean`, `decimal`, `date` and `numeric` (any other name) have NUMERIC
 * affinity. `blob` and `untyped` columns convert nothing.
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
  /** The SQL expression that replaces NULL: the default of a NOT NULL column. */
  readonly fallback: string | undefined;
}

export interface TargetTable {
  /** As the schema spells it. */
  readonly name: string;
  readonly columns: readonly TargetColumn[];
}

/** One column of a file, and what becomes of it. Callers may change `name` and `type`. */
export interface ColumnPlan {
  readonly name: string;
  readonly type: ColumnType;
  /** Position in a row of the file. */
  readonly position: number;
  /** Up to three values, as the file has them. */
  readonly examples: readonly string[];
  /** Why it has its type, in words. */
  readonly why: string;
  readonly decimal: "." | ",";
  readonly dates: "dmy" | "mdy";
  /** The column of an existing table that receives the values. */
  readonly target?: TargetColumn;
  /** Set when each CSV cell has its own storage class. `numbers` is false if cells that look like numbers stay text. */
  readonly mixed?: { readonly numbers: boolean };
}

/** A value and its line in the file, for messages. */
export interface Place {
  readonly line: number;
  readonly value: string;
}

/** The `why` of a column whose type the user chose. */
export const CHOSEN = "as you said";

/** What the file does not tell. Ask again with the option set to one of the choices. */
export interface Question {
  readonly option: "decimal" | "dates" | "header" | "uneven" | "encoding" | "key" | "delimiter" | "skip";
  /** A sentence with the line and the value. */
  readonly text: string;
  readonly choices: readonly { readonly value: string; readonly meaning: string }[];
}

/** How the rows of a file are cut; it is the same at every reading. */
export interface FileLayout {
  readonly format: FileFormat;
  /** A label of `TextDecoder`. */
  readonly encoding: string;
  readonly isCompressed: boolean;
  /** Of CSV. */
  readonly delimiter: string;
  readonly quote: string;
  readonly escape: string;
  /** A space stands behind each separator, and belongs to it. */
  readonly spaced: boolean;
  /** Rows above the header, such as a title or `sep=;`. */
  readonly skip: number;
  readonly header: boolean;
  /** Which rows without a value are loaded. `inner` omits those at the end of the file. */
  readonly blank: "keep" | "inner" | "skip";
  /** Whether rows record their quoted cells, which are text in a column without a type. */
  readonly tracksQuotes: boolean;
  /** Keys of JSON, or names of the columns. */
  readonly names: readonly string[];
  /** Of JSON: 0 for objects one after the other, 1 in an array, 2 in an array within an object. */
  readonly rowDepth: 0 | 1 | 2;
  readonly key: string | undefined;
}

/** What is known of a file before anything is written. */
export interface Inspection {
  readonly layout: FileLayout;
  readonly columns: readonly ColumnPlan[];
  readonly rows: number;
  /** While there are any, the file cannot be imported. */
  readonly questions: readonly Question[];
  /** What was left out or assumed, in sentences. */
  readonly notes: readonly string[];
  readonly uneven: "fit" | "skip";
  readonly empty: "null" | "text";
  readonly nullText: string | undefined;
  /** The options that produced this result. */
  readonly options: ReadOptions;
}

/** The option that a choice sets. */
export function toResponse(option: Question["option"], value: string): ReadOptions {
  return { [option]: option === "header" ? value === "true" : option === "skip" ? Number(value) : value };
}

/** A file that cannot be read as it is, or a value that does not fit. The message names the line. */
export class TabularError extends Error {
  override name = "TabularError";
}
