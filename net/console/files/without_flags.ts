const TYPE_FLAG = String.raw`--type (?:\w+=(\w+)|'(?:[^']|'\\'')*=(\w+)')`;
const TYPE_IN_PARENTHESES = new RegExp(String.raw` \(${TYPE_FLAG}\)`, "g");
const USE_TYPE = new RegExp(`use ${TYPE_FLAG}`, "g");
/** A final clause that suggests an option for which the import dialog has no control. */
const OTHER_ADVICE = /; [^;"]*--(?:header|blank|decimal|format) [^;"]*$/;

/** Rewrites a note or error of an import for the dialog, where command-line options do not apply. */
export function withoutFlags(text: string): string {
  return text.replace(TYPE_IN_PARENTHESES, "")
    .replace(USE_TYPE, (_, plain?: string, quoted?: string) => `choose the type ${plain ?? quoted}`)
    .replace(OTHER_ADVICE, "");
}
