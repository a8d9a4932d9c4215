import { StorageClass } from "../engine.ts";
import { isRejection } from "../vectors/vector_check.ts";
import { giveError, valueAt } from "./added_function.ts";
import { findBytes } from "./find_bytes.ts";
import type { ModuleSource, SqlFunction, SqliteModule } from "./sqlite_module.ts";

/**
 * The maximum number of comparisons for the naive search. Within this limit, the naive search is faster than
 * the linear-time one and takes at most 0.1 ms.
 */
const COMPARISONS_MAX = 65_536;
/** A vector index's message quotes at most 60 characters, so a longer pattern need not be decoded. */
const REJECTION_BYTES_MAX = 1_024;

/**
 * A linear-time replacement for SQLite's `instr`. The built-in function compares the whole pattern at each
 * position and cannot be interrupted. It could take a day to search a 30 MB value for 15 MB of zeros. Both
 * versions must return identical results, because indexes may store those results.
 */
export function linearInstr(instance: ModuleSource): SqlFunction {
  const run = (context: number, _count: number, values: number): void => {
    const { module } = instance;
    const text = module.HEAP32[values >> 2]!;
    const pattern = module.HEAP32[(values >> 2) + 1]!;
    const types = [module._sqlite3_value_type(text), module._sqlite3_value_type(pattern)];
    if (types[0] === StorageClass.null && types[1] === StorageClass.text) {
      return raiseRejection(module, context, pattern);
    }
    if (types.includes(StorageClass.null)) return;
    const blobs = types.filter((type) => type === StorageClass.blob).length;
    if (blobs !== 1) return module._sqlite3_result_int(context, position(module, text, pattern, blobs === 0));
    // If one argument is a blob and the other is text, both are read as text. Copy the arguments first,
    // because SQLite converts a value in place.
    const copies = [module._sqlite3_value_dup(text), module._sqlite3_value_dup(pattern)] as const;
    if (copies.includes(0)) module._sqlite3_result_error_nomem(context);
    else module._sqlite3_result_int(context, position(module, ...copies, true));
    for (const copy of copies) module._sqlite3_value_free(copy);
  };
  return { name: "instr", argumentCount: 2, isDeterministic: true, run };
}

/** See `REPORTING_CHECK`. */
function raiseRejection(module: SqliteModule, context: number, pattern: number): void {
  if (module._sqlite3_value_bytes(pattern) > REJECTION_BYTES_MAX) return;
  const message = valueAt(module, pattern);
  if (isRejection(message)) giveError(module, context, message);
}

/**
 * Returns the 1-based position of the match, or 0 if there is none. Positions count characters in text and
 * bytes in a blob.
 */
function position(module: SqliteModule, text: number, pattern: number, isText: boolean): number {
  const read = isText ? module._sqlite3_value_text : module._sqlite3_value_blob;
  const [textAt, patternAt] = [read(text), read(pattern)];
  const [textLength, patternLength] = [
    module._sqlite3_value_bytes(text),
    module._sqlite3_value_bytes(pattern),
  ];
  if (patternLength === 0) return 1;
  const memory = module.HEAPU8;
  const found = textLength * patternLength <= COMPARISONS_MAX
    ? scan(memory, textAt, textLength, patternAt, patternLength)
    : findBytes(
      memory.subarray(textAt, textAt + textLength),
      memory.subarray(patternAt, patternAt + patternLength),
    );
  if (!isText || found <= 0) return found + 1;
  // A match must start at a character boundary.
  if (continuesCharacter(memory[patternAt]!)) return 0;
  let characters = 1;
  for (let at = textAt + 1; at <= textAt + found; at++) if (!continuesCharacter(memory[at]!)) characters++;
  return characters;
}

function scan(
  memory: Uint8Array,
  textAt: number,
  textLength: number,
  patternAt: number,
  patternLength: number,
): number {
  for (let found = 0; found <= textLength - patternLength; found++) {
    let same = 0;
    while (same < patternLength && memory[textAt + found + same] === memory[patternAt + same]) same++;
    if (same === patternLength) return found;
  }
  return -1;
}

/** Whether this is a UTF-8 continuation byte. */
function continuesCharacter(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}
