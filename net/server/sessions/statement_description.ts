import { toRows } from "../../../core/base/settings.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";

/** A statement's parameters and result columns, as reported by SQLite. */
export interface StatementDescription {
  readonly isReadOnly: boolean;
  readonly isExplain: boolean;
  /** The parameter names including their prefix, or null for `?`. */
  readonly parameters: readonly (string | null)[];
  /** The result columns. `declaredType` is null if the column has no declared type. */
  readonly columns: readonly { readonly name: string; readonly declaredType: string | null }[];
}

/** See `core/sql/statement_description.ts`. */
export function toDescription({ bytes }: EncodedFields): StatementDescription {
  const rows = toRows<[part: string, name: string | number | null, detail: string | number | null]>(bytes);
  const [[, isReadOnly, isExplain] = []] = rows;
  const named = (wanted: string) => rows.filter(([part]) => part === wanted);
  return {
    isReadOnly: isReadOnly === 1,
    isExplain: isExplain === 1,
    parameters: named("parameter").map(([, name]) => name as string | null),
    columns: named("column").map(([, name, type]) => ({
      name: name as string,
      declaredType: type as string | null,
    })),
  };
}
