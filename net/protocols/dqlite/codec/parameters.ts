import { type Tuple, ValueType, type WireValue } from "../tuple/tuple.ts";

/**
 * A parameter in walraft's representation (`SqlParameter` in `core/sql/values.ts`). Safe integers are bound
 * as INTEGER. All other numbers, including -0, are bound as REAL. `{ real }` forces REAL.
 */
export type Parameter = WireValue | { readonly real: number };

/** Converts a received tuple to parameters. Blobs are copied so that they do not keep the frame in memory. */
export function parametersOf({ types, values }: Tuple): Parameter[] {
  return values.map((value, index) => {
    if (value instanceof Uint8Array) return value.slice();
    if (typeof value === "number" && types[index] === ValueType.float && isInteger(value)) {
      return { real: value };
    }
    return value;
  });
}

export function isInteger(value: number): boolean {
  return Number.isSafeInteger(value) && !Object.is(value, -0);
}
