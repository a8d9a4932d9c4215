/** Resolves column names, to find their types. SQLite resolves the names again, and reports any that are wrong. */
import type { MysqlType } from "../../values/types.ts";
import type { Expression } from "../grammar/expression_tree.ts";
import type { Token } from "../grammar/statement.ts";
import type { Column, UniqueKey } from "../table_facts.ts";
import type { Value } from "./value.ts";

/** A column of a table, or of a subquery in FROM. */
export interface SourceColumn {
  /** The name as a binary string. */
  readonly name: string;
  readonly type: MysqlType;
  /** Set if the source is a table. */
  readonly column?: Column;
  /** The TIMESTAMP column that a subquery converts to local time, if its reader may do so instead. */
  readonly timestamp?: Column | undefined;
  /** See `Value.typedAs`. */
  readonly typedAs?: Column | undefined;
  /**
   * Whether a result keeps this spelling of the name, however the query spells it. MySQL does so for views, and for
   * subqueries that it merges into the outer query.
   */
  readonly keepsName?: boolean;
  /** The expression that reads the column, for a LATERAL subquery and for some columns of NEW in a trigger. */
  readonly sql?: string;
}

/** A table or subquery in FROM. */
export interface Source {
  /** The alias or table name, as a key. */
  readonly name: string;
  /** The quoted name that qualifies the columns. A subquery may have none. */
  readonly alias?: string | undefined;
  /** The columns by key, in order. It is undefined if they are not known, as for a table-valued function. */
  readonly columns: ReadonlyMap<string, SourceColumn> | undefined;
  /** If `columns` is undefined, this function may still rule out a column key. */
  readonly mayHave?: ((key: string) => boolean) | undefined;
  /** The unique keys, if the source is a table. */
  readonly keys?: readonly UniqueKey[] | undefined;
  /** Whether only a qualified name can refer to the columns, as with NEW and OLD. */
  readonly isQualified?: boolean;
  /** The keys of the columns that USING or NATURAL merges into an earlier source. */
  readonly merged?: ReadonlySet<string> | undefined;
  /** Whether the source follows RIGHT JOIN, so that it supplies the values of the merged columns. */
  readonly isRight?: boolean;
  /** The position of the first source in the same join. A comma starts a new join. */
  readonly first?: number;
}

/** The names that one SELECT, or one write, can refer to. Names are looked up by their `keyOf`. */
export class Scope {
  readonly sources: Source[] = [];
  /** The result columns by name. GROUP BY, HAVING and ORDER BY can refer to them. */
  readonly results = new Map<string, Value>();
  /** Whether a result column hides a table column with the same name, as it does in HAVING. */
  prefersResults = false;
  hasAggregate = false;
  hasGroupBy = false;
  hasLateral = false;
  /** Whether USING was translated to ON, so that SQLite does not merge the columns. */
  hasExpandedUsing = false;
  /** The sources for which an outer join can supply a row of NULLs. */
  readonly optional = new Set<Source>();
  hasNestedJoin = false;
  /** Whether USING or NATURAL merges the columns of a parenthesized join, which `Source.merged` does not record. */
  mergesNestedJoin = false;
  /** Whether the subquery that is being translated belongs to IN or EXISTS. */
  testsSubquery = false;
  where: readonly Token[] | undefined;
  readonly joinConditions: (readonly Token[])[] = [];
  /** The condition that is being translated. */
  filter: Expression | undefined;
  /** Whether a condition compares an indexed column, so that the query may not have to read a whole table. */
  hasIndexedFilter = false;
  /** Returns the sort key for the first MATCH … AGAINST in WHERE. */
  relevance: (() => Value) | undefined;

  constructor(readonly outer: Scope | undefined) {}

  /** Finds a column in the tables of this scope only. */
  ownColumn(table: string | undefined, name: string): SourceColumn | undefined {
    return this.#ownSource(table, name)?.columns?.get(name);
  }

  #ownSource(table: string | undefined, name: string): Source | undefined {
    return this.sources.find((source) =>
      (table === undefined ? source.isQualified !== true : table === source.name) && source.columns?.has(name)
    );
  }

  /** Finds the source of a column in this scope or an enclosing one. */
  source(table: string | undefined, name: string): Source | undefined {
    const isKnown = this.column(table, name) !== undefined &&
      (table !== undefined || !this.results.has(name));
    return this.#ownSource(table, name) ?? (isKnown ? this.outer?.source(table, name) : undefined);
  }

  /** Finds an unqualified column, and skips the sources with unknown columns that cannot have it. */
  columnPastUntyped(name: string): SourceColumn | undefined {
    const mayBeHere = this.results.has(name) ||
      this.sources.some(({ columns, mayHave }) => columns === undefined && mayHave?.(name) !== false);
    return this.ownColumn(undefined, name) ?? (mayBeHere ? undefined : this.outer?.columnPastUntyped(name));
  }

  /** Finds a column in this scope or an enclosing one. Returns undefined if its type cannot be determined. */
  column(
    table: string | undefined,
    name: string,
  ): Pick<SourceColumn, "type" | "column" | "typedAs"> | undefined {
    const found = this.ownColumn(table, name) ?? (table === undefined ? this.results.get(name) : undefined);
    const mayBeHere = this.sources.some((source) =>
      table === undefined ? source.columns === undefined : source.name === table
    );
    return found ?? (mayBeHere ? undefined : this.outer?.column(table, name));
  }
}

/** Returns the source that supplies a column after USING has merged it. */
export function mergedSource(sources: readonly Source[], key: string): Source | undefined {
  return sources.findLast(({ isRight, merged }) => isRight === true && merged?.has(key)) ??
    sources.find(({ columns }) => columns?.has(key));
}
