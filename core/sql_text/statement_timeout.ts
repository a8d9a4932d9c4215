/** The statement timeout as clients see it: the PRAGMA that sets it, and the advice when it expires. */
import { parsePragma } from "./pragma.ts";

/**
 * Parses `PRAGMA statement_timeout`. Returns undefined for any other SQL.
 * `ms` is undefined if the PRAGMA only reads the setting, and 0 asks for the longest timeout that is allowed.
 */
export function timeoutPragma(sql: string): { readonly ms: number | undefined } | undefined {
  const { name, value } = parsePragma(sql) ?? {};
  if (name !== "statement_timeout" || !/^\d+$/.test(value ?? "0")) return undefined;
  return { ms: value === undefined ? undefined : Number(value) };
}

/** Returns an error's message. A timeout's advice then names `setting`, in place of any that it named before. */
export function namingTimeout({ code, message }: { code: string; message: string }, setting: string): string {
  // The client's `timeout` error can quote a statement's.
  if (code !== "statement_timeout" && !message.includes("raise the timeout with `")) return message;
  return message.replace(/raise the timeout(?: with `[^`]*`)?/, `raise the timeout with \`${setting}\``);
}
