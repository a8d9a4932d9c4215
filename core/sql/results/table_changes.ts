import type { EncodedFields, TableChanges } from "../values.ts";
import { encoderOf, writeFields } from "./plain_fields.ts";

/**
 * Adds `would_change` to a response in an API format, such as `json` or `procedure_json`. Other formats
 * cannot carry it.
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
