import type { EncodedFields, TableChanges } from "../values.ts";
import { encoderOf, writeFields } from "./plain_fields.ts";

/**
 * Adds the `would_change` field to a response in an API format, such as `json` or `procedure_json`. Other
 * formats have no place for this field.
 */
export function withTableChanges(
  fields: EncodedFields,
  changes: readonly TableChanges[] | undefined,
): EncodedFields {
  const encoder = encoderOf(fields.format);
  if (encoder === undefined || changes === undefined) return fields;
  if (fields.count > 0) {
    encoder.raw(fields.bytes);
    encoder.separator();
  }
  writeFields(encoder, { would_change: changes });
  return { ...fields, count: fields.count + 1, bytes: encoder.take() };
}
