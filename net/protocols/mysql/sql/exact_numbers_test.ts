import { strictEqual } from "node:assert/strict";
import { fits, isKept } from "./exact_numbers.ts";

Deno.test("isKept() detects numbers that SQLite would round", () => {
  const kept = [
    "9223372036854775807",
    "0.30000000000000004",
    "1.7976931348623157e308",
    "100000000000000000000",
    "0000000000000000000000001",
    "4111 1111 1111 1111 1111",
    "2026-01-02 03:04:05.678901",
    "0.1234567890",
    "1e99999999999",
  ];
  const rounded = [
    "9223372036854775808",
    "18446744073709551615",
    "12345678901234567.89",
    "0.1234567890123456789",
    "+12345678901234567890",
    "1000000000000000.01",
  ];
  for (const text of kept) strictEqual(isKept(text), true, text);
  for (const text of rounded) strictEqual(isKept(text), false, text);
});

Deno.test("fits() reports whether a column stores a number as MySQL would", () => {
  const cases: readonly (readonly [string, string, boolean])[] = [
    ["18446744073709551615", "bigint unsigned", false],
    ["18446744073709551615", "bit(64)", false],
    ["-9223372036854775808", "bigint", true],
    ["-9223372036854775809", "bigint", false],
    ["12345678901234567.89", "decimal(20,2)", false],
    ["1234567890123.45", "decimal(20,2)", true],
    ["12345678901234567", "decimal(20, 2)", true],
    // A string with a decimal point is always parsed as a double.
    ["12345678901234567.00", "decimal(20,2)", false],
    // MySQL rounds this value too.
    ["0.3333333333333333333333333333", "decimal(10,2)", true],
    ["0.3333333333333333333333333333", "decimal(30,28)", false],
    ["9.9999999999999999999", "decimal(10,2)", true],
    ["0.3333333333333333333333333333", "double", true],
    ["12345678901234567890", "varchar(20)", true],
    ["12345678901234567890", "decimal(20)", false],
    ["1.5", "decimal(65,30)", true],
    ["99999999999999999999e-20", "int", true],
  ];
  for (const [text, type, expected] of cases) strictEqual(fits(text, type), expected, `${text} in ${type}`);
});
