import { StorageClass } from "../engine.ts";
import {
  differentLengths,
  ELEMENT_BYTES,
  toVector,
  VECTOR_BYTES_MAX,
  VectorError,
  type VectorMetric,
} from "../vectors/vector_values.ts";
import { giveError, valueAt } from "./added_function.ts";
import type { ModuleSource, SqlFunction, SqliteModule } from "./sqlite_module.ts";
import { kernelFor } from "./vector_kernel.ts";

const WORD_BYTES = 4;

/** Where the elements of one argument are in SQLite's memory. */
class Operand {
  address = 0;
  bytes = 0;
  /** A converted copy that this call allocated: one word for the size, and then the elements. */
  #copy = 0;

  constructor(readonly position: number) {}

  /**
   * Reads a plain float32 blob in place, and converts any other value.
   * @returns false if there is no memory for the conversion
   * @throws VectorError
   */
  locate(module: SqliteModule, context: number, values: number): boolean {
    const value = module.HEAP32[values / WORD_BYTES + this.position]!;
    if (module._sqlite3_value_type(value) === StorageClass.blob) {
      this.address = module._sqlite3_value_blob(value);
      this.bytes = module._sqlite3_value_bytes(value);
      if (this.address === 0) return this.bytes === 0;
      if (this.bytes % ELEMENT_BYTES === 0 && this.bytes <= VECTOR_BYTES_MAX) return true;
    }
    const copy = module._sqlite3_get_auxdata(context, this.position) || this.#convert(module, value);
    this.address = copy + WORD_BYTES;
    this.bytes = module.HEAP32[copy / WORD_BYTES]!;
    return copy !== 0;
  }

  #convert(module: SqliteModule, value: number): number {
    const vector = toVector(valueAt(module, value));
    const copy = module._sqlite3_malloc(WORD_BYTES + vector.length);
    if (copy === 0) return 0;
    module.HEAP32[copy / WORD_BYTES] = vector.length;
    module.HEAPU8.set(vector, copy + WORD_BYTES);
    return this.#copy = copy;
  }

  /**
   * Hands the copy to SQLite, which may free it immediately. SQLite keeps it for the next row if the argument
   * is a constant, so a query vector in text form is parsed only once.
   */
  release(module: SqliteModule, context: number): void {
    if (this.#copy === 0) return;
    module._sqlite3_set_auxdata(context, this.position, this.#copy, module._getSqliteFree());
    this.#copy = 0;
  }
}

/** Implements `vector_distance_cos` or `vector_distance_l2`. */
export function vectorDistance(instance: ModuleSource, name: string, metric: VectorMetric): SqlFunction {
  const [a, b] = [new Operand(0), new Operand(1)];
  const compute = (module: SqliteModule, context: number, values: number): void => {
    if (!a.locate(module, context, values) || !b.locate(module, context, values)) {
      return module._sqlite3_result_error_nomem(context);
    }
    if (a.bytes !== b.bytes) throw differentLengths(a.bytes, b.bytes);
    // The cosine distance from a zero vector is NaN, which SQLite turns into NULL.
    module._sqlite3_result_double(context, kernelFor(module.memory)[metric](a.address, b.address, a.bytes));
  };
  const run = (context: number, _count: number, values: number): void => {
    const { module } = instance;
    try {
      compute(module, context, values);
    } catch (error) {
      // Any other exception is a trap, which must end the instance (promise 7).
      if (!(error instanceof VectorError)) throw error;
      giveError(module, context, error.message);
    }
    a.release(module, context);
    b.release(module, context);
  };
  return { name, argumentCount: 2, isDeterministic: true, isDirectOnly: true, run };
}
