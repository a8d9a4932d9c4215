/** Converts `CHECK (column IN (…))` constraints to TypeScript literal types. */
import { unquote } from "../../../core/sql_text/sql_tokens.ts";
import { type Affinity, affinityOf } from "../../../core/sql/writer/stored_table.ts";
import { type Database, isWalraftError } from "../../client/mod.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ColumnInfo, IntegerType } from "./row_interfaces.ts";

/** Matches at least the strings that a numeric column converts to numbers. */
const NUMERIC = /^\s*[-+]?\.?\d[\d.e+-]*\s*$/i;

/** Returns the types of the SQL literals, or undefined if the column could return any other non-null value. */
export async function literalTypes(
  db: Database,
  { relation, name, type }: ColumnInfo,
  literals: readonly string[],
  { integers, signal }: { readonly integers: IntegerType; readonly signal: AbortSignal },
): Promise<string[] | undefined> {
  const types = literals.map((literal) =>
    literalType(literal, /^any$/i.test(type) ? "any" : affinityOf(type), integers)
  );
  if (!types.every((each) => each !== undefined)) return undefined;
  // SQLite does not expose a column's collation. NOCASE and RTRIM each merge two of these strings.
  const { rows } = await db.query(
    `SELECT ${quoteName(name)} FROM ${quoteName(relation)} WHERE 0 UNION VALUES ('a'), ('A'), ('a ')`,
    [],
    { signal },
  ).catch((error) => {
    // A restored file can name a collation that only its original application defines.
    if (isWalraftError(error, "sql_error")) return { rows: [] };
    throw error;
  });
  return rows.length === 3 ? types : undefined;
}

function literalType(literal: string, affinity: Affinity, integers: IntegerType): string | undefined {
  if (literal.startsWith("'")) {
    const text = unquote(literal);
    return affinity === "text" || !NUMERIC.test(text) ? JSON.stringify(text) : undefined;
  }
  // Longer numbers may be rounded.
  if (affinity === "text" || literal.length > 15) return undefined;
  const number = Number(literal);
  if (integers === "number" || affinity === "real" || !Number.isInteger(number)) return `${number}`;
  // Without an affinity, 1.0 passes the constraint and remains a REAL.
  return affinity === "any" ? `${number} | ${number}n` : `${number}n`;
}
