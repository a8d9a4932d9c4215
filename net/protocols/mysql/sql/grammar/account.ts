import { syntaxFailure, unsupported } from "../../failure.ts";
import { plainName, toText } from "../literals.ts";
import { isNext } from "./clauses.ts";
import type { Token } from "./statement.ts";

/** An account such as `'wp'@'localhost'`: a user and the host that it may connect from. */
export interface AccountName {
  readonly user: string;
  readonly host: string;
}

/** An account in a statement. If the name is undefined, the statement refers to the current user. */
export interface NamedAccount {
  readonly name: AccountName | undefined;
  /** The password after IDENTIFIED BY, if any. */
  readonly password: string | undefined;
  /** A restriction that cannot be enforced, if any. */
  readonly ignored?: string | undefined;
}

const ANYWHERE = "%";
/** The account options that are parsed. Only a bare PASSWORD EXPIRE restricts access. */
const KNOWN_OPTION =
  /^(?:REQUIRE NONE|PASSWORD EXPIRE(?: NEVER| DEFAULT)?|PASSWORD (?:HISTORY|REUSE INTERVAL) DEFAULT|ACCOUNT UNLOCK|COMMENT|ATTRIBUTE)(?= |$)/;
const OWN = /^(?:CURRENT_USER|USER|SESSION_USER)$/;

/** @returns the account and the position after its name */
export function accountAt(
  tokens: readonly Token[],
  at: number,
): { readonly name: AccountName | undefined; readonly end: number } {
  const first = tokens[at];
  if (first !== undefined && OWN.test(first.word)) {
    const isCall = tokens[at + 1]?.kind === "group";
    if (isCall || first.word === "CURRENT_USER") return { name: undefined, end: at + (isCall ? 2 : 1) };
  }
  if (first === undefined || !/^(?:name|word|string)$/.test(first.kind)) {
    throw syntaxFailure("The user name is missing: write 'name'@'host'");
  }
  const user = textOf(first);
  const sign = tokens[at + 1];
  if (sign?.kind !== "variable") return { name: { user, host: ANYWHERE }, end: at + 1 };
  if (sign.text !== "@") return { name: { user, host: plainName(sign.text.slice(1)) }, end: at + 2 };
  const host = tokens[at + 2];
  if (host === undefined) throw syntaxFailure(`The host is missing after ${user}@`);
  return { name: { user, host: textOf(host) }, end: at + 3 };
}

/** Parses an account such as `'wp'@'localhost' IDENTIFIED WITH caching_sha2_password BY 'secret' REQUIRE NONE`. */
export function namedAccount(tokens: readonly Token[]): NamedAccount {
  const { name, end } = accountAt(tokens, 0);
  if (!isNext(tokens, end, "IDENTIFIED")) {
    return { name, password: undefined, ignored: restrictionIn(tokens.slice(end)) };
  }
  const by = tokens.findIndex(({ word }, at) => at > end && word === "BY");
  const password = tokens[by + 1];
  if (by < 0 || password?.kind !== "string") {
    throw unsupported("A password that is not written as IDENTIFIED BY 'password'");
  }
  const plugin = tokens[end + 1]?.word === "WITH" ? textOf(tokens[end + 2]!) : undefined;
  const ignored = restrictionIn(tokens.slice(by + 2)) ??
    (plugin === undefined || /_password$/i.test(plugin) ? undefined : `IDENTIFIED WITH ${plugin}`);
  return { name, password: textOf(password), ignored };
}

/** Returns `NamedAccount.ignored`. Other options that restrict access are rejected, because ignoring them is unsafe. */
function restrictionIn(tokens: readonly Token[]): string | undefined {
  let words = tokens.map(({ word, kind }) => kind === "string" ? "" : word).filter(Boolean).join(" ");
  let ignored: string | undefined;
  while (words !== "") {
    const [option] = KNOWN_OPTION.exec(words) ?? [];
    if (option === undefined) throw unsupported(`The account option ${words}`);
    if (option === "PASSWORD EXPIRE") ignored = option;
    words = words.slice(option.length).trimStart();
  }
  return ignored;
}

/** @throws MysqlFailure if the token is not valid UTF-8 */
export function textOf(token: Token): string {
  const text = toText(token.kind === "string" ? token.text : plainName(token.text));
  if (text === undefined) throw syntaxFailure("Names and passwords must be UTF-8");
  return text;
}
