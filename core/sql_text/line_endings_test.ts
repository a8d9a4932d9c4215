import { equal } from "node:assert/strict";
import { LineEndings } from "./line_endings.ts";

Deno.test("LineEndings converts CR outside quotes, in chunks of any size", () => {
  const cases: readonly (readonly [script: string, expected?: string])[] = [
    ["-- it's\rSELECT 'a\r--'; -- b\r\rSELECT 2;\r", "-- it's\nSELECT 'a\r--'; -- b\n\nSELECT 2;\n"],
    ["SELECT 'a\n';\r/* ' */-- b\rSELECT [\r];\n", "SELECT 'a\n';\n/* ' */-- b\nSELECT [\r];\n"],
    ["SELECT '\r';\r\n-- a\rb\r\n"],
    ["-- a\r\r\n-- b\rc"],
  ];
  for (const [script, expected = script] of cases) {
    for (const chunks of [[script], [...script]]) {
      const endings = new LineEndings();
      equal(chunks.map((chunk) => endings.convert(chunk)).join("") + endings.convert("", true), expected);
    }
  }
});
