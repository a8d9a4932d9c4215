/** The statement timeout as clients see it: the PRAGMA that sets it, and the advice when it expires. */
import { withoutBlank } from "./blank_text.ts";
import { COMMENT } from "./sql_tokens.ts";

const PRAGMA =
  /^\s*PRAGMA\s+(?:main\s*\.\s*)?statement_timeout(?:\s*[=(]\s*(['"]?)(\d+)\1(?:\s*\))?)?[\s;]*$/i;

/**
 * Parses `PRAGMA statement_timeout`. Returns undefined for any other SQL.
 * `ms` is undefined if the PRAGMA only reads the setting, and 0 asks for the longest timeout that is allowed.
 */
export function timeoutPragma(sql: string): { readonly ms: number | undefined } | undefined {
  // Other statements can be long, so do not search them for comments.
  if (!/^PRAGMA/i.test(withoutBlank(sql))) return undefined;
  const match = PRAGMA.exec(sql.replace(new RegExp(COMMENT, "g"), " "));
  return match === null ? undefined : { ms: match[2] === undefined ? undefined : Number(match[2]) };
}

/** Returns an error's message. A timeout's advice then names `setting`, in place of any that it named before. */
export function namingTimeout({ code, message }: { code: string; message: string }, setting: string): string {
  if (code !== "statement_timeout") return message;
  return message.replace(/raise the timeout(?: with `[^`]*`)?/, `raise the timeout with \`${setting}\``);
}
