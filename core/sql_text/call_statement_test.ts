import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { isCall, parseCall } from "./call_statement.ts";

Deno.test("parseCall() accepts calls surrounded by whitespace, comments and a semicolon", () => {
  const call = { module: "shop", procedure: "buy", argument: "(?)" };
  for (
    const sql of [
      "CALL shop.buy(?)",
      " call shop . buy (?) ; ",
      "CALL shop.buy(?)/* trace=1 */",
      "CALL shop.buy(?); /* a */ ",
      "-- one piece\n/* of ) it */ CALL shop.buy(?)",
    ]
  ) {
    strictEqual(isCall(sql), true);
    deepStrictEqual(parseCall(sql), call);
  }
  strictEqual(parseCall("CALL shop.buy(json_object('a', (1)))")?.argument, "(json_object('a', (1)))");
});

Deno.test("parseCall() rejects incomplete calls and terminates on very long input", () => {
  const long = " ".repeat(2_000_000);
  const others = [
    "",
    "SELECT 1",
    "CALL shop.buy",
    "CALL shop.buy(",
    "CALL buy(?)",
    "CALL shop.buy(?) x",
    "CALL shop.buy(?);;",
    "/* CALL shop.buy(?)",
    "/* */ SELECT 1 -- CALL shop.buy()",
  ];
  for (
    const sql of [
      ...others,
      `CALL shop.buy(?)${long}x`,
      `CALL shop.buy(?);${long}/*${long}`,
      `CALL${long}x`,
      "/**/".repeat(500_000),
    ]
  ) {
    strictEqual(parseCall(sql), undefined);
  }
});
