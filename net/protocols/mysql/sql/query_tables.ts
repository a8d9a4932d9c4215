import { plainName, toText } from "./literals.ts";

/** A table of a query's FROM. */
export interface TableAlias {
  /** In small letters; empty for a query. */
  readonly table: string;
  /** What the query calls it. */
  readonly alias: string;
}

/** What a query calls its tables. SQLite knows columns by the tables that keep them, and forgets these names. */
export interface QueryTables {
  readonly aliases: readonly TableAlias[];
  /** What stands in front of each column of the answer, empty for an expression; nothing at all where a `*` stands for several. */
  readonly written: readonly (string | undefined)[];
  /** See `expression_types.ts`. */
  readonly types: string;
  /** Of a UNION, which has columns of its own. */
  readonly isCombined: boolean;
}

/** Gathers them while a query is read. */
export class QueryTablesReader implements QueryTables {
  readonly aliases: TableAlias[] = [];
  written: (string | undefined)[] = [];
  types = "";
  #isWhole = false;
  isCombined = false;

  /** @param name empty for a query in parentheses */
  table(name: string, alias: string | undefined): void {
    const table = textOf(name);
    this.aliases.push({ table: table.toLowerCase(), alias: alias === undefined ? table : textOf(alias) });
  }

  /**
   * The columns of the answer are those of the first SELECT.
   *
   * @param qualifiers of each the name in front of its point; empty for an expression
   * @param types of expressions
   */
  columns(qualifiers: readonly (string | undefined)[], hasStar: boolean, types = ""): void {
    if (this.#isWhole) return;
    this.#isWhole = true;
    if (!hasStar) this.types = types;
    if (hasStar || !qualifiers.some((name) => name !== undefined)) return;
    this.written = qualifiers.map((name) => name === undefined ? undefined : textOf(name));
  }
}

function textOf(name: string): string {
  const plain = plainName(name);
  return toText(plain) ?? plain;
}
