import { deepEqual, equal, match } from "node:assert/strict";
import type { SqlValue } from "../../client/mod.ts";
import { toTypedText } from "../grid/cell.ts";
import { checkTypedText, fromTypedText } from "./typed_value.ts";

const typed = (text: string, type: string, before: Parameters<typeof toTypedText>[0] = null) =>
  fromTypedText(text, { type }, { isStrict: false, before });

Deno.test("fromTypedText() leaves conversion to a typed column", () => {
  equal(typed("5", "INTEGER"), "5");
  equal(typed("x'00'", "TEXT"), "x'00'");
});

Deno.test("fromTypedText() distinguishes numbers, blobs and text in a column without affinity", () => {
  equal(typed("5", ""), 5n);
  deepEqual(typed("5.0", "BLOB"), { real: 5 });
  equal(typed("5", "", "a text"), "5");
  deepEqual(typed("x'00FF'", "BLOB"), new Uint8Array([0, 255]));
});

Deno.test("fromTypedText() preserves line endings", () => {
  equal(typed("a\nb", "TEXT", "x\r\ny"), "a\r\nb");
  equal(typed("a\nb", "TEXT", "x\ny"), "a\nb");
});

Deno.test("toTypedText() and fromTypedText() round-trip values", () => {
  for (const value of [9007199254740993n, "a text", new Uint8Array([1, 2])]) {
    deepEqual(typed(toTypedText(value), "", value), value);
  }
  deepEqual(typed(toTypedText(3), "", 3), { real: 3 });
});

const check = (text: string, type: string, before: SqlValue = null, isStrict = false) =>
  checkTypedText(text, { name: "c", type }, { isStrict, before });

Deno.test("fromTypedText() stores NULL for a cleared field, unless the column holds text", () => {
  for (const type of ["INTEGER", "REAL", "DECIMAL(9,2)", "BOOLEAN", "DATE", "JSON", "BLOB", "UUID", ""]) {
    deepEqual(
      [typed("", type, 1n), typed(" ", type, 1n), check("", type, 1n)],
      [null, null, undefined],
      type,
    );
  }
  equal(typed("", "DATE", "2026-01-01"), null);
  equal(fromTypedText("", { type: "INT" }, { isStrict: true, before: 5n }), null);
  for (const type of ["TEXT", "VARCHAR(9)", "STRING", ""]) equal(typed("", type, "a"), "", type);
});

Deno.test("checkTypedText() warns about values that do not fit the declared type, and only about those", () => {
  const cases: Record<string, { readonly fit: string[]; readonly unfit: string[] }> = {
    "INTEGER": {
      fit: ["12", " -7 ", "5.0", "1e3", "9223372036854775807", "-9223372036854775808"],
      unfit: [
        "12abc",
        "1.5",
        "1,000",
        "0x10",
        "NULL",
        "9223372036854775808",
        "12\u00a0",
        "1.00000000000000001",
      ],
    },
    "bigint unsigned": { fit: ["1"], unfit: ["18446744073709551615"] },
    "REAL": {
      fit: ["2.75", "2.750", "-.5", "1e-7", "3", "0"],
      unfit: ["2,75", "1 000", "NaN", "1e999", "1e-999", "9007199254740993"],
    },
    "DECIMAL(30,2)": { fit: ["19.90", "9007199254740993"], unfit: ["19,90", "$5", "12345678901234567.89"] },
    "BOOLEAN": { fit: ["0", "1"], unfit: ["true", "no", "2"] },
    "JSON": { fit: ['{"a":1}', "null", "7"], unfit: ['{"a":1,', "{a:1}", "12345678901234567890"] },
    "DATETIME": {
      fit: [
        "2024-02-29",
        "2026-02-28 23:59",
        "2026-02-28T23:59:59.123Z",
        "2026-02-28 10:00:00+01:00",
        "1767225600",
      ],
      unfit: ["31.02.2026", "2026-02-29", "2026-13-01", "2026-1-5", "2026-02-28 25:00", "20260228", "now"],
    },
    "TIME": { fit: ["09:30", "23:59:59"], unfit: ["9.30", "24:61"] },
    "BLOB": { fit: ["x'00ff'"], unfit: ["x'0'", "abc"] },
    "UUID": { fit: ["a-b", "7"], unfit: ["007", "12e4"] },
    "POINT": { fit: ["(1, 2)"], unfit: [] },
    "TEXT": { fit: ["007", "1,5", "true"], unfit: [] },
    "": { fit: ["abc", "5", "5.0"], unfit: ["9223372036854775808"] },
  };
  for (const [type, { fit, unfit }] of Object.entries(cases)) {
    for (const text of fit) equal(check(text, type), undefined, `${text} in ${type}`);
    for (const text of unfit) equal(check(text, type)?.canOverride, true, `${text} in ${type}`);
  }
  equal(check("2461041.5", "DATE", 2461040.5), undefined);
  deepEqual(
    [check("-Infinity", "REAL", Infinity), typed("-Infinity", "REAL", Infinity)],
    [undefined, {
      real: -Infinity,
    }],
  );
});

Deno.test("checkTypedText() says what would be stored, and offers no override where STRICT rejects the value", () => {
  match(
    check("2,75", "REAL")?.text ?? "",
    /^“2,75” is not a number\. Column c \(REAL\) would store it as text\. Use a period/,
  );
  match(
    check("9223372036854775808", "INT")?.text ?? "",
    /as the number 9223372036854776000\.0\. Integers range/,
  );
  for (const [text, type] of [["1.5", "INT"], ["2,75", "REAL"], ["abc", "BLOB"]] as const) {
    equal(check(text, type, null, true)?.canOverride, false, `${text} in ${type}`);
  }
  equal(check("9007199254740993", "REAL", null, true)?.canOverride, true);
  equal(check("abc", "ANY", null, true), undefined);
});

Deno.test("mixed line endings are kept, or checkTypedText() warns", () => {
  const before = "a\rb\r\nc\n";
  deepEqual(
    [typed("a\nb\nc\nd", "TEXT", before), check("a\nb\nc\nd", "TEXT", before)],
    [`${before}d`, undefined],
  );
  equal(typed("a\nb\nc", "TEXT", "a\rb"), "a\rb\rc");
  for (const edited of ["a\nb\nc\n\n", "b\nc\nd\n"]) {
    match(check(edited, "TEXT", before)?.text ?? "", /mixes different line endings/);
  }
  match(check("a\n\nc", "TEXT", "a\rb\nc")?.text ?? "", /mixes different line endings/);
});

Deno.test("checkTypedText() warns before invalid bytes are overwritten with replacement characters", () => {
  match(check("M\ufffdllers", "TEXT", "M\ufffdller")?.text ?? "", /discards those bytes/);
  equal(check("Müller", "TEXT", "M\ufffdller"), undefined);
});

Deno.test("checkTypedText() accepts the words that the column's boolean editor produces", () => {
  const column = { name: "done", type: "BOOLEAN" };
  const check = (text: string, pair: readonly [string, string]) =>
    checkTypedText(text, column, { isStrict: false, before: null, editor: { kind: "boolean", pair } });
  equal(check("true", ["false", "true"]), undefined);
  match(check("true", ["0", "1"])!.text, /is not 0 or 1/);
});
