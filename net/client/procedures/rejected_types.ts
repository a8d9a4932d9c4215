/**
 * Rejects unsupported procedure signatures at compile time. Each reason is a string literal type that appears
 * in the compiler's error.
 */
import type { Procedures } from "./procedure_types.ts";

/**
 * Maps each unsupported procedure to an error message. Supported procedures map to `unknown`, which imposes
 * no constraint.
 */
export type Checked<Own extends Procedures> = {
  readonly [
    // Supported procedures must map to `unknown`. Mapping them to their own type would break type inference
    // for the `db` parameter.
    Name in keyof Own
  ]: Own[Name] extends (db: never, ...input: infer Input) => infer Result
    ? [Rejection<Result | Input[0]>] extends [never] ? unknown : Rejection<Result | Input[0]>
    : unknown;
};

/**
 * Evaluates to an error message if `Value` cannot be encoded, and to `never` if it can. The encoding supports
 * JSON values, bigints and bytes.
 */
type Rejection<Value, Depth extends readonly 0[] = []> = IsAny<Value> extends true ? never
  : Depth["length"] extends 8 ? never
  : Value extends Plain ? never
  : Value extends PromiseLike<unknown>
    ? "A procedure cannot use async or await: its database calls are synchronous"
  : Value extends Date ? "A Date cannot be passed or returned: use a string from date.toISOString()"
  : Value extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
    ? "A Map or Set cannot be passed or returned: use an object or an array"
  : Value extends (...args: never) => unknown ? "A function cannot be passed or returned: use plain data"
  : Value extends symbol ? "JSON cannot represent a symbol; use a string"
  : Value extends readonly (infer Element)[] ? Rejection<Element, [...Depth, 0]>
  : Value extends object ? { [Name in keyof Value]-?: Rejection<Value[Name], [...Depth, 0]> }[keyof Value]
  : never;

type Plain = null | undefined | void | boolean | number | string | bigint | Uint8Array;
type IsAny<Value> = 0 extends 1 & Value ? true : false;
