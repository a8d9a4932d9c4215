import { equal, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { generalShapeOf, ISO_DATE, plainShapeOf, SQLITE_NUMBER } from "./cell_shape.ts";
import { sized } from "../../tests/support/rotation.ts";

/** Returns whether the fast path accepts the text. */
function check(text: string): boolean {
  const shape = plainShapeOf(text);
  if (shape === 0) return false;
  equal(shape, generalShapeOf(text), text);
  ok(ISO_DATE.test(text) || SQLITE_NUMBER.test(text), text);
  return true;
}

Deno.test("plainShapeOf() agrees with the general rules for numbers", async () => {
  const unit = fc.constantFrom(..."0001199.-,e ");
  const texts = await fc.sample(fc.string({ unit, maxLength: 18, size: "max" }), {
    seed: 1,
    numRuns: sized(5_000, 20_000),
  });
  ok(texts.filter(check).length > sized(200, 1_000));
});

Deno.test("plainShapeOf() agrees with the calendar", () => {
  const two = (count: number) => Array.from({ length: count }, (_, i) => String(i).padStart(2, "0"));
  const days = two(14).flatMap((month) => two(33).map((day) => `${month}-${day}`));
  for (const year of ["0001", "1900", "2023", "2024", "9999"]) {
    for (const time of ["", " 00:00", "T23:59:59.123456789Z"]) {
      equal(days.filter((day) => check(`${year}-${day}${time}`)).length, 365);
    }
  }
  for (const time of [" 24:00", " 10:60", " 10:00:60", " 10:00:00.1234567890", " 1:00", " "]) {
    equal(check(`2024-01-01${time}`), false);
  }
});
