/** Finds the locks that a statement requests. The session takes them; see `session/client_transactions.ts`. */
import { syntaxFailure } from "../failure.ts";
import { isNext, listOf } from "./grammar/clauses.ts";
import { LiteralRow } from "./grammar/literal_rows.ts";
import type { Token } from "./grammar/statement.ts";
import { tableNameAt } from "./grammar/tables.ts";
import { plainName, toText } from "./literals.ts";

type Tokens = readonly Token[];

export interface LockType {
  readonly isExclusive: boolean;
  /** READ LOCAL allows concurrent inserts in MySQL, so other connections cannot rely on it. */
  readonly isLocal: boolean;
}

export interface NamedTable {
  /** Undefined for the client's current database. */
  readonly database: string | undefined;
  readonly name: string;
}

export type LockedTable = NamedTable & LockType;

export type Locking =
  & (
    /** FOR UPDATE is exclusive. FOR SHARE and LOCK IN SHARE MODE are not. */
    | { readonly kind: "rows"; readonly isExclusive: boolean; readonly skipsLocked?: true }
    | { readonly kind: "tables"; readonly tables: readonly LockedTable[] }
    /** FLUSH TABLES WITH READ LOCK or FOR EXPORT. Without `tables`, it covers every database. */
    | { readonly kind: "global"; readonly tables: readonly NamedTable[] }
    | { readonly kind: "unlock" }
  )
  & {
    /** 0 for NOWAIT, `n` for MariaDB's `WAIT n`, or undefined if the session's timeout applies. */
    readonly waitSeconds?: number | undefined;
  };

/** Statements that run their queries. EXPLAIN and CREATE VIEW contain queries but do not run them. */
const RUNS_QUERIES = /^(?:|SELECT|WITH|VALUES|SET|DO|INSERT|REPLACE|UPDATE|DELETE)$/;
/** The clauses that may follow a locking clause. */
const NEXT_CLAUSE = /^(?:FOR|LOCK|INTO|UNION|EXCEPT|INTERSECT|ORDER|LIMIT|ON|RETURNING)$/;
const TABLES = /^TABLES?$/;
const LOCK_TYPE = /(?:^| )(READ(?: LOCAL)?|(?:LOW_PRIORITY )?WRITE(?: CONCURRENT)?)$/;

/** @throws MysqlFailure for a malformed locking clause or LOCK TABLES */
export function lockingOf(tokens: Tokens): Locking | undefined {
  const command = tokens[0]?.word ?? "";
  if (RUNS_QUERIES.test(command)) return rowLocks(tokens, undefined);
  if (command === "FLUSH") return flushLock(tokens);
  if (!TABLES.test(tokens[1]?.word ?? "")) return undefined;
  if (command === "UNLOCK") return { kind: "unlock" };
  return command === "LOCK" ? tableLocks(tokens.slice(2)) : undefined;
}

/** Combines the locking clauses of a query and its subqueries into the strongest lock and the shortest wait. */
function rowLocks(tokens: Tokens, found: (Locking & { kind: "rows" }) | undefined): typeof found {
  for (let at = 0; at < tokens.length; at += 1) {
    if (tokens[at] instanceof LiteralRow) continue;
    const { word, inner } = tokens[at]!;
    if (inner.length > 0) found = rowLocks(inner, found);
    if (word !== "FOR" && word !== "LOCK") continue;
    const next = tokens[at + 1]?.word;
    if (
      word === "FOR" ? next !== "UPDATE" && next !== "SHARE" : !isNext(tokens, at + 1, "IN", "SHARE", "MODE")
    ) continue;
    const end = endOfClause(tokens, at);
    requireEnd(tokens, end);
    const wait = Math.min(found?.waitSeconds ?? Infinity, waitAt(tokens, end) ?? Infinity);
    found = {
      kind: "rows",
      isExclusive: next === "UPDATE" || found?.isExclusive === true,
      waitSeconds: wait === Infinity ? undefined : wait,
      ...(found?.skipsLocked || isNext(tokens, end, "SKIP", "LOCKED")) && { skipsLocked: true },
    };
  }
  return found;
}

/** Returns the position after `LOCK IN SHARE MODE`, `FOR UPDATE` or `FOR UPDATE OF a, b`. */
function endOfClause(tokens: Tokens, start: number): number {
  if (tokens[start]!.word === "LOCK") return start + 4;
  let at = start + 2;
  if (tokens[at]?.word !== "OF") return at;
  do at = tableNameAt(tokens, at + 1).end; while (tokens[at]?.word === ",");
  return at;
}

/** Rejects unknown options, because the translation drops the whole locking clause. */
function requireEnd(tokens: Tokens, at: number): void {
  if (tokens[at]?.word === "NOWAIT") at += 1;
  else if (isNext(tokens, at, "SKIP", "LOCKED") || waitAt(tokens, at) !== undefined) at += 2;
  const next = tokens[at];
  if (next === undefined || NEXT_CLAUSE.test(next.word)) return;
  throw syntaxFailure(`Unknown locking option ${next.text}: use NOWAIT or SKIP LOCKED`);
}

function waitAt(tokens: Tokens, at: number): number | undefined {
  const word = tokens[at]?.word;
  if (word === "NOWAIT") return 0;
  return word === "WAIT" && tokens[at + 1]?.kind === "number" ? Number(tokens[at + 1]!.text) : undefined;
}

/** @param tokens the tokens after LOCK TABLES */
function tableLocks(tokens: Tokens): Locking {
  const end = tokens.length - (tokens.at(-1)?.word === "NOWAIT" ? 1 : 2);
  const waitSeconds = waitAt(tokens, end);
  const tables = listOf(waitSeconds === undefined ? tokens : tokens.slice(0, end)).map(lockedTable);
  if (tables.length === 0) throw syntaxFailure("LOCK TABLES needs a table, as in LOCK TABLES t WRITE");
  return { kind: "tables", tables, waitSeconds };
}

function flushLock(tokens: Tokens): Locking | undefined {
  const end = tokens.findIndex((_, at) =>
    isNext(tokens, at, "WITH", "READ") || isNext(tokens, at, "FOR", "EXPORT")
  );
  if (end < 0) return undefined;
  const names = listOf(tokens.slice(tokens.findIndex(({ word }) => TABLES.test(word)) + 1, end));
  const tables = names.map((part) => tableNameAt(part, 0))
    .map(({ database, table }) => ({ database: database && nameOf(database), name: nameOf(table) }));
  return { kind: "global", tables };
}

function lockedTable(tokens: Tokens): LockedTable {
  const { database, table, end } = tableNameAt(tokens, 0);
  const name = nameOf(table);
  const [, type] = LOCK_TYPE.exec(tokens.slice(end).map(({ word }) => word).join(" ")) ?? [];
  if (type === undefined) throw syntaxFailure(`LOCK TABLES needs READ or WRITE after ${name}`);
  const isLocal = type === "READ LOCAL";
  return { database: database && nameOf(database), name, isExclusive: type.includes("WRITE"), isLocal };
}

function nameOf({ text }: Token): string {
  const name = plainName(text);
  return toText(name) ?? name;
}
