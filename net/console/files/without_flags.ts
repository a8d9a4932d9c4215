const TYPE_FLAG = String.raw`--type (?:\w+=(\w+)|'(?:[^']|'\\'')*=(\w+)')`;
const TYPE_IN_PARENTHESES = new RegExp(String.raw` \(${TYPE_FLAG}\)`, "g");
const USE_TYPE = new RegExp(`use ${TYPE_FLAG}`, "g");
/** Matches trailing advice to use a CLI option that has no equivalent in the import dialog. */
const OTHER_ADVICE = /; [^;"]*--(?:header|blank|decimal|format) [^;"]*$/;

/** Rewrites an import note or error for display in the dialog, where command-line options do not apply. */
export function withoutFlags(text: string): string {
  return text.replace(TYPE_IN_PARENTHESES, "")
    .replace(USE_TYPE, (_, plain?: string, quoted?: string) => `choose the type ${plain ?? quoted}`)
    .replace(/pass its --encoding, such as \S+$/, "choose its encoding")
    .replace(/--encoding \S+; remove that option$/, "the chosen encoding; choose Unicode")
    .replace(/use (?=--(?:quote|escape) )/, "import it on the command line, with walraft load ")
    .replace(OTHER_ADVICE, "");
}
