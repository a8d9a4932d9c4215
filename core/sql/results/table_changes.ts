import type { EncodedFields, TableChanges } from "../values.ts";
import { withFields } from "./plain_fields.ts";

/**
 * Adds the `would_change` field to a response in an API format, such as `json` or `procedure_json`. Other
 * formats have no place for this field.
 */
export function withTableChanges(
  fields: EncodedFields,
  changes: readonly TableChanges[] | undefined,
): EncodedFields {
  return changes === undefined ? fields : withFields(fields, { would_change: changes });
}
