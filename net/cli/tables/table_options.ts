/** The options for reading CSV and JSON files, shared by `walraft load` and the shell's `.import`. */
import type { ColumnType, ReadOptions } from "../../client/tabular/tabular_types.ts";
import { shellWord } from "../backup/shell_word.ts";
import type { OptionSpec, OptionValues } from "../options/option_spec.ts";
import { UsageError } from "../../common/usage_error.ts";

const TYPES: readonly ColumnType[] = ["text", "integer", "real", "date", "blob", "any"];

export const READ_OPTIONS = [
  {
    kind: "text",
    name: "format",
    value: "FORMAT",
    choices: ["csv", "json", "ndjson"],
    defaultText: "what the file is",
    help: "form of the rows",
  },
  {
    kind: "text",
    name: "delimiter",
    value: "CHARACTER",
    defaultText: "found out: comma, semicolon, tab or |",
    help: "separator between cells; tab for a tab, none for a file with one column",
  },
  {
    kind: "text",
    name: "encoding",
    value: "NAME",
    defaultText: "found out",
    help: "encoding of the file, such as windows-1252",
  },
  {
    kind: "text",
    name: "header",
    value: "true|false",
    choices: ["true", "false"],
    defaultText: "found out",
    help: "whether the first row has the names of the columns",
  },
  {
    kind: "integer",
    name: "skip",
    value: "ROWS",
    min: 0,
    max: 1_000_000,
    help: "leave out so many rows at the beginning",
  },
  {
    kind: "text",
    name: "decimal",
    value: "SIGN",
    choices: [".", ","],
    defaultText: "found out",
    help: "decimal sign",
  },
  {
    kind: "text",
    name: "dates",
    value: "ORDER",
    choices: ["dmy", "mdy"],
    defaultText: "found out",
    help: "day or month first, as in 01/02/2024",
  },
  {
    kind: "text",
    name: "uneven",
    value: "WHAT",
    choices: ["fit", "skip"],
    help: "rows with too few or too many cells: fill or cut them, or leave them out",
  },
  {
    kind: "text",
    name: "blank",
    value: "WHAT",
    choices: ["keep", "skip"],
    defaultText: "keep in a single column or an export of the table, else skip",
    help: "whether CSV rows without any value are loaded as NULLs",
  },
  { kind: "text", name: "null", value: "TEXT", help: "a text that means NULL, such as NA" },
  {
    kind: "text",
    name: "empty",
    value: "WHAT",
    choices: ["null", "text"],
    default: "null",
    help: 'what an empty cell is; "" in quotes is always a text',
  },
  {
    kind: "text",
    name: "quote",
    value: "CHARACTER",
    default: '"',
    help: "what stands around texts; none: quotes are ordinary characters",
  },
  { kind: "text", name: "escape", value: "CHARACTER", help: '\\ where quotes within texts are written \\"' },
  {
    kind: "text",
    name: "key",
    value: "NAME",
    help: "of a JSON file with several tables: the one that is meant",
  },
  {
    kind: "texts",
    name: "type",
    value: "COLUMN=TYPE",
    help: `type of a column, instead of what its values look like: ${TYPES.join(", ")}; repeatable`,
  },
] as const satisfies readonly OptionSpec[];

const DELIMITERS: Readonly<Record<string, string>> = { tab: "\t", "\\t": "\t", comma: ",", semicolon: ";" };

/** Validates the options and converts them for the file reader. Throws UsageError. */
export function toReadOptions(given: OptionValues<typeof READ_OPTIONS>): ReadOptions {
  const { delimiter, quote, escape, encoding, header, null: nullText, type: types, ...others } = given;
  const separator = delimiter === undefined ? undefined : DELIMITERS[delimiter] ?? delimiter;
  for (
    const [name, value] of Object.entries({
      delimiter: separator === "none" ? undefined : separator,
      quote: quote === "none" ? '"' : quote,
      escape,
    })
  ) {
    if (value === undefined || value.length === 1) continue;
    throw new UsageError(`Cannot use ${JSON.stringify(value)} for --${name}: it must be one character`);
  }
  mustBeEncoding(encoding);
  const options = {
    ...others,
    encoding,
    delimiter: separator,
    quote: quote === "none" ? "" : quote,
    escape,
    header: header === undefined ? undefined : header === "true",
    nullText,
    types: types.length === 0 ? undefined : Object.fromEntries(types.map(readType)),
  };
  return Object.fromEntries(
    Object.entries(options).filter(([, value]) => value !== undefined),
  ) as ReadOptions;
}

function mustBeEncoding(name: string | undefined): void {
  if (name === undefined) return;
  try {
    new TextDecoder(name);
  } catch (cause) {
    throw new UsageError(
      `Cannot use "${name}" for --encoding: name one such as utf-8, windows-1252 or utf-16le`,
      {
        cause,
      },
    );
  }
}

function readType(text: string): [string, ColumnType] {
  const at = text.lastIndexOf("=");
  const type = TYPES.find((each) => each === text.slice(at + 1).toLowerCase());
  if (at > 0 && type !== undefined) return [text.slice(0, at), type];
  throw new UsageError(`Cannot use "${text}" for --type: write COLUMN=TYPE with one of ${TYPES.join(", ")}`);
}

/** Formats a question's choices as flags, for when there is no terminal to prompt on. */
export const optionFor = (
  option: string,
  choices: readonly { readonly value: string; readonly meaning: string }[],
) => choices.map(({ value, meaning }) => `--${option} ${shellWord(value)} (${meaning})`).join(" or ");
