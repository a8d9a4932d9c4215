import { equal } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { caselessGlob } from "./caseless_glob.ts";

Deno.test("caselessGlob() ignores case in every script, and nothing else", () => {
  using db = new DatabaseSync(":memory:");
  const matches = (value: string, text: string): boolean =>
    db.prepare("SELECT ? GLOB ? AS found").get(value, caselessGlob(text))!.found === 1;
  const same = [
    ["Äpfel", "äPFEL"],
    ["Москва", "мОСКВА"],
    ["ΟΔΟΣ", "οδος"],
    ["οδοσ", "οδος"],
    ["İzmir", "izmir"],
    ["STRAẞE", "straße"],
    ["𐐀", "𐐨"],
    ["東京 [a-c]^*?", "東京 [A-C]^*?"],
  ] as const;
  for (const [value, text] of same) equal(matches(value, text) && matches(text, value), true, text);
  const different = [["Äpfel", "apfel"], ["ab", "a*"], ["ab", "a?"], ["b", "[a-c]"], ["s", "ß"]] as const;
  for (const [value, text] of different) equal(matches(value, text), false, text);
});
