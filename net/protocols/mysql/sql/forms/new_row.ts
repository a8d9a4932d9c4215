/** Resolves references to the new row in ON DUPLICATE KEY UPDATE, other than `VALUES(a)`. */
import { clausesOf, listOf } from "../grammar/clauses.ts";
import { grouped, made, type Token } from "../grammar/statement.ts";
import { isName } from "../grammar/tables.ts";
import { plainName } from "../literals.ts";

type Tokens = readonly Token[];

/** MySQL 8's `AS new (a, b)`. */
export interface RowName {
  readonly name: string;
  readonly columns: readonly string[];
}

const SELECT: ReadonlySet<string> = new Set(["SELECT", "FROM", "UNION"]);

const nameOf = ({ text }: Token): string => plainName(text).toLowerCase();

export class NewRow {
  readonly #row: RowName | undefined;
  /** The inserted columns, keyed by `table.column` and by unqualified column alias. */
  readonly #columns = new Map<string, Token>();

  /**
   * @param query the source query, if any, as in `… SELECT s.a FROM s ON DUPLICATE KEY UPDATE a = s.a`
   * @param columns the inserted columns
   * @param table the target table
   */
  constructor(row: RowName | undefined, query: Tokens, columns: readonly Token[], table: Token) {
    this.#row = row;
    for (const [at, name] of (row?.columns ?? []).entries()) {
      if (columns[at] === undefined) break;
      this.#columns.set(name, columns[at]).set(`${row!.name}.${name}`, columns[at]);
    }
    const [select] = clausesOf(query, SELECT);
    if (select?.name !== "SELECT") return;
    for (const [at, [source, point, column]] of listOf(select.body).entries()) {
      const isOther = point?.word === "." && column !== undefined && nameOf(source!) !== nameOf(table);
      if (isOther && columns[at] !== undefined) {
        this.#columns.set(`${nameOf(source!)}.${nameOf(column)}`, columns[at]);
      }
    }
  }

  /** Rewrites references to the new row as SQLite's `excluded.a`. */
  in(value: Tokens): Tokens {
    if (this.#row === undefined && this.#columns.size === 0) return value;
    const out: Token[] = [];
    for (let at = 0; at < value.length; at += 1) {
      const token = value[at]!;
      const column = value[at + 1]?.word === "." ? value[at + 2] : undefined;
      const found = this.#columnOf(token, column, value[at + 1]);
      if (found !== undefined) {
        out.push(made("word", "excluded", token.gap), made("symbol", ".", ""), {
          ...found,
          word: "",
          gap: "",
        });
        if (column !== undefined) at += 2;
      } else if (token.kind === "group") out.push(grouped(this.in(token.inner), token.gap));
      else {
        out.push(token);
        // This column belongs to another table, so copy its qualified name unchanged.
        if (column !== undefined) out.push(value[++at]!, value[++at]!);
      }
    }
    return out;
  }

  #columnOf(token: Token, column: Token | undefined, next: Token | undefined): Token | undefined {
    if (!isName(token) || next?.kind === "group") return undefined;
    const name = nameOf(token);
    if (column === undefined) return this.#columns.get(name);
    const isWhole = name === this.#row?.name && this.#row.columns.length === 0;
    return this.#columns.get(`${name}.${nameOf(column)}`) ?? (isWhole ? column : undefined);
  }
}
