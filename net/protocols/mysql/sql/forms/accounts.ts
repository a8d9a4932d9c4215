/** Parses statements about users and privileges into data structures, because SQLite has no users. */
import { PERMISSIONS, type Right } from "../../../../common/principal.ts";
import { syntaxFailure, unsupported } from "../../failure.ts";
import { accountAt, type AccountName, type NamedAccount, namedAccount, textOf } from "../grammar/account.ts";
import { cutAt, isNext, listOf } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import type { SqlWriter } from "../sql_writer.ts";

export interface Privileges {
  /** A database name or pattern, as in `Grant`. */
  readonly database: string;
  /** The uppercase privileges, including GRANT OPTION, each with the lowest permission that covers it, if any. */
  readonly names: ReadonlyMap<string, Right | undefined>;
  /**
   * For GRANT, whether the statement gives the admin role: all privileges on all databases WITH GRANT OPTION.
   * For REVOKE, whether the statement removes that role by revoking GRANT OPTION or any permission on all
   * databases.
   */
  readonly isAdmin: boolean;
}

export type AccountStatement =
  | {
    readonly kind: "create" | "alter";
    readonly accounts: readonly NamedAccount[];
    readonly isConditional: boolean;
  }
  | {
    readonly kind: "drop";
    readonly names: readonly (AccountName | undefined)[];
    readonly isConditional: boolean;
  }
  | { readonly kind: "rename"; readonly names: readonly (readonly [from: AccountName, to: AccountName])[] }
  | {
    readonly kind: "grant" | "revoke";
    /** Undefined if REVOKE removes all privileges. */
    readonly privileges: Privileges | undefined;
    readonly accounts: readonly NamedAccount[];
  }
  | { readonly kind: "show"; readonly name: AccountName | undefined };

type Tokens = readonly Token[];

const [READ, WRITE, SCHEMA] = PERMISSIONS;
const PRIVILEGES: ReadonlyMap<string, Right | undefined> = new Map([
  ...["SELECT", "SHOW VIEW"].map((name) => [name, READ] as const),
  ...["INSERT", "UPDATE", "DELETE"].map((name) => [name, WRITE] as const),
  ...[
    "ALL",
    "ALL PRIVILEGES",
    "CREATE",
    "ALTER",
    "DROP",
    "INDEX",
    "REFERENCES",
    "TRIGGER",
    "CREATE VIEW",
  ].map((name) => [name, SCHEMA] as const),
  // These privileges cover features that are either unrestricted or unavailable on this server.
  ...[
    "USAGE",
    "GRANT OPTION",
    "CREATE TEMPORARY TABLES",
    "LOCK TABLES",
    "EXECUTE",
    "EVENT",
    "CREATE ROUTINE",
    "ALTER ROUTINE",
    "PROCESS",
    "RELOAD",
    "FILE",
    "SHOW DATABASES",
    "REPLICATION CLIENT",
    "REPLICATION SLAVE",
  ].map((name) => [name, undefined] as const),
]);

/** Parses CREATE USER and ALTER USER. */
export function defineAccounts(writer: SqlWriter, tokens: Tokens): void {
  const kind = tokens[0]!.word === "CREATE" ? "create" : "alter";
  const isConditional = isNext(tokens, 2, "IF");
  const start = isConditional ? (kind === "create" ? 5 : 4) : 2;
  writer.action = {
    kind: "account",
    account: { kind, accounts: listOf(tokens.slice(start)).map(namedAccount), isConditional },
  };
}

export function dropAccounts(writer: SqlWriter, tokens: Tokens): void {
  const isConditional = isNext(tokens, 2, "IF", "EXISTS");
  const names = listOf(tokens.slice(isConditional ? 4 : 2)).map((part) => accountAt(part, 0).name);
  writer.action = { kind: "account", account: { kind: "drop", names, isConditional } };
}

export function renameAccounts(writer: SqlWriter, tokens: Tokens): void {
  const names = listOf(tokens.slice(2)).map((part) => {
    const [from, to] = cutAt(part, "TO");
    const [old, name] = [accountAt(from, 0).name, accountAt(to ?? [], 0).name];
    if (old === undefined || name === undefined) throw syntaxFailure("RENAME USER needs two names");
    return [old, name] as const;
  });
  writer.action = { kind: "account", account: { kind: "rename", names } };
}

/** Parses `SET PASSWORD FOR 'wp'@'%' = 'secret'`, including the older `PASSWORD('secret')` form. */
export function setPassword(writer: SqlWriter, tokens: Tokens): void {
  const [names, values] = cutAt(tokens.slice(2), "=");
  const name = names[0]?.word === "FOR" ? accountAt(names, 1).name : undefined;
  const [value] = values ?? [];
  const password = value?.word === "PASSWORD" ? values?.[1]?.inner[0] : value;
  if (password?.kind !== "string") throw syntaxFailure("SET PASSWORD needs = 'password'");
  writer.action = {
    kind: "account",
    account: { kind: "alter", accounts: [{ name, password: textOf(password) }], isConditional: false },
  };
}

export function showGrants(writer: SqlWriter, tokens: Tokens): void {
  const name = tokens[2]?.word === "FOR" ? accountAt(tokens, 3).name : undefined;
  writer.action = { kind: "account", account: { kind: "show", name } };
}

export function grant(writer: SqlWriter, tokens: Tokens): void {
  const isGrant = tokens[0]!.word === "GRANT";
  const [head, names] = cutAt(tokens.slice(1), isGrant ? "TO" : "FROM");
  if (names === undefined) throw syntaxFailure(`${tokens[0]!.word} needs a user`);
  const [given, place] = cutAt(head, "ON");
  const options = isGrant ? names.findIndex(({ word }, at) => at > 0 && word === "WITH") : -1;
  const hasOption = isNext(names, options + 1, "GRANT", "OPTION") && options > 0;
  const ignored = hasOption ? names[options + 3]?.text : undefined;
  const accounts = listOf(options > 0 && hasOption ? names.slice(0, options) : names).map(namedAccount)
    .map((account) => ({ ...account, ignored: account.ignored ?? ignored }));
  const kind = isGrant ? "grant" : "revoke";
  if (place !== undefined) {
    writer.action = {
      kind: "account",
      account: { kind, accounts, privileges: privilegesOf(given, place, hasOption, writer) },
    };
    return;
  }
  // `REVOKE ALL PRIVILEGES, GRANT OPTION FROM 'wp'@'%'`
  if (isGrant || given[0]?.word !== "ALL") throw unsupported("A role");
  writer.action = { kind: "account", account: { kind, accounts, privileges: undefined } };
}

function privilegesOf(given: Tokens, place: Tokens, hasOption: boolean, writer: SqlWriter): Privileges {
  const names = listOf(given).map((part) => {
    if (part.some(({ kind }) => kind === "group")) throw unsupported("A column-level privilege");
    return part.map(({ word }) => word).join(" ");
  });
  const database = databaseOf(place, writer.facts.database);
  const isAll = names.some((name) => name === "ALL" || name === "ALL PRIVILEGES");
  const isGrant = writer.statement.tokens[0]!.word === "GRANT";
  const rights = new Map([...names, ...hasOption ? ["GRANT OPTION"] : []].map((name) => {
    if (!PRIVILEGES.has(name)) throw unsupported(`The privilege ${name}`);
    return [name, name.startsWith("ALL") && !isGrant ? READ : PRIVILEGES.get(name)];
  }));
  const isAdmin = isGrant ? isAll && hasOption : rights.values().some(Boolean) || rights.has("GRANT OPTION");
  // The pattern `%` also matches all databases, but is not the global level.
  const isGlobal = place.filter(({ word }) => word === "*").length === 2;
  return { database, names: rights, isAdmin: isAdmin && isGlobal };
}

/** Returns the database named by `*.*`, `wp.*` or a pattern such as `wp\_%.*`. */
function databaseOf(place: Tokens, current: string): string {
  const tokens = place[0]?.word === "TABLE" ? place.slice(1) : place;
  const [database, , table] = tokens;
  if (database?.word === "*") return tokens.length === 1 ? current : "*";
  if (database === undefined || table?.word !== "*" || tokens.length !== 3) {
    throw unsupported("A table-level privilege (grant it on the database: ON name.*)");
  }
  if (textOf(database).includes("*")) {
    throw unsupported("A database name with * (use *.* or a pattern with %)");
  }
  return textOf(database).replaceAll(/(?<!\\)%/g, "*").replaceAll(/\\([_%])/g, "$1");
}
