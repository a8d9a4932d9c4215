/**
 * Translates assignment lists such as `SET a = 1, b = a`. MySQL assigns from left to right, whereas SQLite
 * assigns simultaneously.
 */
import { LIMITS } from "../../../../../core/base/limits.ts";
import { syntaxFailure, tooLong, unsupported } from "../../failure.ts";
import { forSqlite } from "../expressions/conversions.ts";
import { listOf } from "../grammar/clauses.ts";
import { grouped, made, type Token } from "../grammar/statement.ts";
import { isName, type TableName } from "../grammar/tables.ts";
import { asName, plainName, toBinary } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

export interface Assignment {
  /** The column's table qualifier, if any. */
  readonly table: Token | undefined;
  readonly column: Token;
  readonly value: Tokens;
}

/** @throws MysqlFailure if the tokens are not a list of assignments */
export function assignmentsOf(tokens: Tokens): readonly Assignment[] {
  if (tokens.length === 0) throw syntaxFailure("SET needs a column");
  return listOf(tokens).map((part) => {
    const sign = part.findIndex(({ word }) => word === "=" || word === ":=");
    const column = part[sign - 1];
    if (column === undefined || !isName(column) || sign + 1 === part.length) {
      throw syntaxFailure(`SET needs a column, "=" and a value near ${part[0]?.text ?? "the end"}`);
    }
    return { table: sign > 2 ? part[sign - 3] : undefined, column, value: part.slice(sign + 1) };
  });
}

/**
 * Replaces DEFAULT in `SET a = DEFAULT` with the column's default expression.
 * @throws TableNeeded
 */
export function withDefaults(
  writer: SqlWriter,
  table: Omit<TableName, "end">,
  assignments: readonly Assignment[],
): readonly Assignment[] {
  if (!assignments.some(({ value }) => isDefault(value))) return assignments;
  const { source } = writer.existingTable(table);
  return assignments.map((assignment) => {
    if (!isDefault(assignment.value)) return assignment;
    const text = source.get(nameOf(assignment.column))?.column?.defaultSql;
    return { ...assignment, value: [made("sqlite", `(${toBinary(text ?? "NULL")})`)] };
  });
}

export const isDefault = (value: Tokens): boolean => value.length === 1 && value[0]!.word === "DEFAULT";

/**
 * Functions that may return a different value each time. Substitution must not duplicate a call to any of
 * them.
 */
const CHANGES: ReadonlySet<string> = new Set(["RAND", "RANDOM", "UUID", "RANDOMBLOB", "LAST_INSERT_ID"]);

interface Assigned {
  readonly value: Tokens;
  /** The number of tokens in the value, including nested tokens. */
  readonly size: number;
}

/**
 * Substitutes the values of earlier assignments into later ones.
 * @param tables the name and alias of the target table
 */
export function inOrder(assignments: readonly Assignment[], tables: readonly Token[]): readonly Assignment[] {
  if (assignments.length < 2) return assignments;
  const earlier = new Earlier(tables);
  return assignments.map((assignment) => {
    const value = earlier.replaced(assignment.value, false);
    earlier.add(assignment.column, value);
    return { ...assignment, value };
  });
}

/** Tracks the assignments processed so far. */
class Earlier {
  readonly #assigned = new Map<string, Assigned>();
  readonly #tables: ReadonlySet<string>;
  /**
   * The total number of substituted tokens. It is limited because each substitution can double the size of an
   * expression.
   */
  #size = 0;

  constructor(tables: readonly Token[]) {
    this.#tables = new Set(tables.map(nameOf));
  }

  add(column: Token, value: Tokens): void {
    const isItself = value.length === 1 && nameOf(value[0]!) === nameOf(column);
    if (!isItself) this.#assigned.set(nameOf(column), { value, size: sizeOf(value) });
  }

  /**
   * @param isInQuery whether the tokens are in a subquery, where an unqualified name may belong to another
   * table
   */
  replaced(tokens: Tokens, isInQuery: boolean): Tokens {
    if (this.#assigned.size === 0) return tokens;
    let out: Token[] | undefined;
    for (const [at, token] of tokens.entries()) {
      const isQualified = tokens[at - 1]?.word === ".";
      const assigned = this.#at(tokens, at, isQualified, isInQuery);
      let own = token;
      if (assigned !== undefined) {
        this.#check(token, assigned, isInQuery);
        own = grouped(assigned.value, token.gap);
        out ??= tokens.slice(0, at);
        if (isQualified) own = { ...own, gap: out.splice(-2)[0]!.gap };
      } else if (token.kind === "group") {
        const inner = this.replaced(token.inner, isInQuery || token.inner[0]?.word === "SELECT");
        if (inner !== token.inner) own = { ...token, inner };
      }
      if (own !== token) out ??= tokens.slice(0, at);
      out?.push(own);
    }
    return out ?? tokens;
  }

  #at(tokens: Tokens, at: number, isQualified: boolean, isInQuery: boolean): Assigned | undefined {
    const next = tokens[at + 1];
    if (!isName(tokens[at]!) || next?.word === "." || next?.kind === "group") return undefined;
    const isOwn = isQualified ? this.#tables.has(nameOf(tokens[at - 2]!)) : !isInQuery;
    return isOwn ? this.#assigned.get(nameOf(tokens[at]!)) : undefined;
  }

  #check({ text }: Token, { value, size }: Assigned, isInQuery: boolean): void {
    this.#size += size;
    if (this.#size > LIMITS.requestValuesMax) throw tooLong();
    const isOther = value.some((token) => CHANGES.has(token.word) || (isInQuery && isName(token)));
    if (isOther) throw unsupported(`Using the new value of ${text} in a later assignment`);
  }
}

function nameOf({ text }: Token): string {
  return plainName(text).toLowerCase();
}

function sizeOf(tokens: Tokens): number {
  return tokens.reduce((sum, { inner }) => sum + 1 + (inner.length === 0 ? 0 : sizeOf(inner)), 0);
}

/**
 * Returns the assignment list that follows SET.
 * @param tables the name and alias of the target table
 */
export function assignmentsText(
  writer: SqlWriter,
  assignments: readonly Assignment[],
  tables: readonly Token[],
): string {
  let text = "";
  // In the SQLite dialect, assignments are simultaneous.
  for (const { column, value } of writer.isSqliteDialect ? assignments : inOrder(assignments, tables)) {
    text += `${text === "" ? " " : ", "}${asName(column.text)} = ${valueText(writer, column, value)}`;
  }
  return text;
}

/**
 * Translates an assigned value. For `SET id = LAST_INSERT_ID(id)`, it also records the column so that the
 * client can read the value later.
 */
export function valueText(writer: SqlWriter, column: Token, value: Tokens): string {
  const [name, values] = value;
  const keepsId = name?.word === "LAST_INSERT_ID" && value.length === 2 && values!.inner.length > 0;
  if (!keepsId) return forSqlite(writer, writer.value(value)).sql;
  writer.idColumn = column.text;
  return writer.value(values!.inner).sql;
}
