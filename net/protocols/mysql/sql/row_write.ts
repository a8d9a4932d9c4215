/** Describes a translated INSERT, REPLACE, UPDATE or DELETE, so that the session need not parse the SQL again. */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { unsupported } from "../failure.ts";
import type { ClientValue, ParameterSources } from "./parameter_sources.ts";
import type { Column, TableFacts } from "./table_facts.ts";

export interface RowWrite {
  /** REPLACE counts as INSERT. */
  readonly verb: "INSERT" | "UPDATE" | "DELETE";
  readonly table: TableFacts;
  /** Whether the client's UPDATE or DELETE has neither WHERE nor LIMIT. */
  readonly isUnfiltered?: boolean;
  /** Whether an UPDATE cannot follow its ORDER BY, which might have avoided a duplicate key. */
  readonly isUnordered?: boolean;
  readonly newRows?: NewRows | undefined;
  /**
   * For each row of an INSERT, whether the server generates the id. If the entry is a parameter, a NULL value
   * generates an id. A list with one entry applies to all rows. The list is empty if the statement's ids
   * cannot be reported.
   */
  readonly generatesIds?: readonly (boolean | ClientValue)[];
  /** The ids that an INSERT specifies as literals. */
  readonly literalIds?: readonly SqlValue[] | undefined;
  /** The SQL to run instead if the statement fails with an integer overflow. `newRows` resolves its placeholders. */
  readonly fallback?: string;
  /** Whether an INSERT has IGNORE. */
  readonly skipsRows?: boolean;
  readonly isUpsert?: boolean;
  /** Set if the statement's RETURNING clause is not for the client. */
  readonly returned?: Returned | undefined;
}

/**
 * The meaning of the returned rows:
 * - `counter`: each row holds the value of `SET n = LAST_INSERT_ID(n + 1)`.
 * - `optional`: the statement has no RETURNING clause yet, and one that returns the rowids may be appended.
 * - `replaced`: each row holds the rowid and the total number of rows that REPLACE deleted.
 * - `upserted`: each row holds the rowid, whether the row with the previous insert id existed, the previous and the
 *   current insert id, and any value of LAST_INSERT_ID(value).
 */
export type Returned =
  | { readonly kind: "counter" | "optional" | "replaced" }
  /**
   * Each returned row adds `updatedCount` to the affected-row count if it was updated. Each skipped row adds
   * `skippedCount`.
   */
  | {
    readonly kind: "upserted";
    readonly rowCount: number;
    readonly updatedCount: number;
    readonly skippedCount: number;
  };

/**
 * The parts of a query that selects the rows that a write tried to store. SQLite's errors do not include the
 * values.
 */
export interface NewRows {
  /** The statement's WITH clause, if any. */
  readonly prefix: string;
  /** The expression for each assigned column. */
  readonly values: ReadonlyMap<Column, string>;
  /** The clauses from FROM on. */
  readonly from: string;
  /** For an UPDATE, the name that qualifies the columns of the existing row. */
  readonly existing?: string;
  /** Resolves the placeholders in these parts. */
  readonly sources: ParameterSources;
}

export function unsupportedOrder(): Error {
  return unsupported(
    "UPDATE … ORDER BY of a unique key in a table with a BEFORE INSERT trigger (update one row at a time)",
  );
}
