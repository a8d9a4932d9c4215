import { deflateRawSync, inflateRawSync } from "node:zlib";
import { LIMITS } from "../../base/limits.ts";
import { rejected } from "../sql_errors.ts";
import type { SqlValue } from "../values.ts";

const UTF8_BYTES_MAX = 3;

/** Compresses a module's code for storage. Code with a bundled library shrinks to about a fifth of its size. */
export function packCode(code: string): Uint8Array {
  return new Uint8Array(deflateRawSync(code, { level: 9 }));
}

/** @throws NodeError if the stored value is invalid, for example because the file was edited by hand */
export function unpackCode(stored: SqlValue | undefined): string {
  try {
    const bytes = inflateRawSync(stored as Uint8Array, {
      maxOutputLength: UTF8_BYTES_MAX * LIMITS.moduleLengthMax,
    });
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  } catch {
    throw rejected("the module's code is corrupt; deploy it again");
  }
}
