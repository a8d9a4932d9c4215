/** The options for reading CSV and JSON files, shared by `walraft load` and the shell's `.import`. */
import type { ColumnType, ReadOptions } from "../../../tabular/tabular_types.ts";
import { shellQuote } from "../../backup/shell_word.ts";
import { checkEncoding, ENCODING } from "../../options/encoding_option.ts";
import type { OptionSpec, OptionValues } from "../../../options/option_spec.ts";
import { UsageError } from "../../../common/usage_error.ts";

const TYPES: readonly ColumnType[] = ["text", "integer", "real", "date", "blob", "any"];

export const READ_OPTIONS = [
  {
    kind: "text",
    name: "format",
    value: "FORMAT",
    choices: ["csv", "json", "ndjson"],
    defaultText: "auto-detected",
    help: "input format",
  },
  {
    kind: "text",
    name: "delimiter",
    value: "CHARACTER",
    defaultText: "auto-detected from comma, semicolon, tab and |",
    help: "CSV delimiter; use tab for a tab, or none for a single column",
  },
  ENCODING,
  {
    kind: "text",
    name: "header",
    value: "BOOLEAN",
    choices: ["true", "false"],
    defaultText: "auto-detected",
    help: "whether the first row contains column names",
  },
  {
    kind: "integer",
    name: "skip",
    value: "ROWS",
    min: 0,
    max: 1_000_000,
    help: "number of leading rows to skip",
  },
  {
    kind: "text",
    name: "decimal",
    value: "CHARACTER",
    choices: [".", ","],
    defaultText: "auto-detected",
    help: "decimal separator",
  },
  {
    kind: "text",
    name: "dates",
    value: "ORDER",
    choices: ["dmy", "mdy"],
    defaultText: "auto-detected",
    help: "order of day and month in dates such as 01/02/2024",
  },
  {
    kind: "text",
    name: "uneven",
    value: "MODE",
    choices: ["fit", "skip"],
    help: "how to load rows with the wrong number of cells; fit pads or truncates them",
  },
  {
    kind: "text",
    name: "blank",
    value: "MODE",
    choices: ["keep", "skip"],
    defaultText: "keep for a single column or an export of the table, otherwise skip",
    help: "whether to load blank CSV rows as NULLs",
  },
  { kind: "text", name: "null", value: "TEXT", help: "text that represents NULL, such as NA" },
  {
    kind: "text",
    name: "empty",
    value: "MODE",
    choices: ["null", "text"],
    default: "null",
    help: 'how to load an empty cell; a quoted "" is always text',
  },
  {
    kind: "text",
    name: "quote",
    value: "CHARACTER",
    default: '"',
    help: "quote character; none disables quoting",
  },
  {
    kind: "text",
    name: "escape",
    value: "CHARACTER",
    help: 'escape character; use \\ if quotes inside text are written \\"',
  },
  {
    kind: "text",
    name: "comment",
    value: "CHARACTER",
    help: "skip CSV lines that start with this character; none loads them",
  },
  {
    kind: "text",
    name: "key",
    value: "NAME",
    help: "key to load from a JSON file that contains several tables",
  },
  {
    kind: "texts",
    name: "type",
    value: "COLUMN=TYPE",
    help: `override a column's inferred type with one of ${TYPES.join(", ")}; repeatable`,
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
      comment: given.comment === "none" ? undefined : given.comment,
    })
  ) {
    if (value === undefined || value.length === 1) continue;
    throw new UsageError(`Cannot use ${JSON.stringify(value)} for --${name}: it must be one character`);
  }
  checkEncoding(encoding);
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

function readType(text: string): [string, ColumnType] {
  const at = text.lastIndexOf("=");
  const type = TYPES.find((each) => each === text.slice(at + 1).toLowerCase());
  if (at > 0 && type !== undefined) return [text.slice(0, at), type];
  throw new UsageError(
    `Cannot use "${text}" for --type: specify COLUMN=TYPE, where TYPE is one of ${TYPES.join(", ")}`,
  );
}

/**
 * Formats a question's choices as command-line flags. They are shown instead of a prompt if there is no
 * terminal.
 */
export const optionFor = (
  option: string,
  choices: readonly { readonly value: string; readonly meaning: string }[],
) => choices.map(({ value, meaning }) => `--${option} ${shellQuote(value)} (${meaning})`).join(" or ");
