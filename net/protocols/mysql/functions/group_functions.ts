import type { SqlValue } from "../../../../core/sql/values.ts";
import { bitsOf, type Functions, numberOf, strict, textOf, unsigned, wholeOf } from "./arguments.ts";

/** Parses a group's values from the output of `json_group_array`. */
function gathered(value: SqlValue): readonly (string | number | null)[] {
  return JSON.parse(textOf(value)) as readonly (string | number | null)[];
}

const numbersIn = (value: SqlValue): readonly number[] =>
  gathered(value).filter((each) => each !== null).map(numberOf);

const BITS_MAX = 2n ** 64n - 1n;

/** Aggregate functions that SQLite lacks. Each receives the group's values as a JSON array. */
export const GROUP_FUNCTIONS: Functions = {
  group_variance: strict(2, ([all, isSample]) => variance(numbersIn(all!), wholeOf(isSample))),
  group_deviation: strict(2, ([all, isSample]) => {
    const square = variance(numbersIn(all!), wholeOf(isSample));
    return square === null ? null : Math.sqrt(square);
  }),
  group_bits: strict(2, ([all, operator]) => {
    const numbers = gathered(all!).filter((each) => each !== null).map(bitsOf);
    if (operator === "&") return unsigned(numbers.reduce((a, b) => a & b, BITS_MAX));
    return unsigned(numbers.reduce((a, b) => operator === "|" ? a | b : a ^ b, 0n));
  }),
  group_texts: strict(2, ([all, between]) => {
    const texts = gathered(all!).filter((each) => each !== null);
    return texts.length === 0 ? null : texts.join(textOf(between));
  }),
};

function variance(numbers: readonly number[], missing: number): number | null {
  const count = numbers.length - missing;
  if (count <= 0) return null;
  const mean = numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
  return numbers.reduce((sum, each) => sum + (each - mean) ** 2, 0) / count;
}
