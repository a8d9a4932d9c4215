import { withFields } from "../results/plain_fields.ts";
import type { EncodedFields } from "../values.ts";

/** A DROP TABLE whose foreign key actions, or the triggers that those fired, changed rows in other tables. */
export interface DropEffect {
  readonly table: string;
  readonly changedRows: number;
}

/** Adds the `warnings` field to a response in an API format. Other formats have no place for it. */
export function withDropWarnings(fields: EncodedFields, effects: readonly DropEffect[]): EncodedFields {
  if (effects.length === 0) return fields;
  const warnings = effects.map(({ table, changedRows }) =>
    `DROP TABLE ${table} deleted or changed ${changedRows} ${changedRows === 1 ? "row" : "rows"} in other ` +
    "tables through their foreign keys"
  );
  return withFields(fields, { warnings });
}
