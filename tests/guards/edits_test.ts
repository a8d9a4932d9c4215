import { deepStrictEqual } from "node:assert/strict";
import { guardEdits, withSwitches } from "./edits.ts";

const SOURCE = `function run(isSchema: boolean, groups: number[]): unknown[] {
  const log: unknown[] = [isSchema ? "schema" : "write"];
  if (isSchema) log.push("stored");
  try {
    throw 1;
  } catch {
    log.push("failed");
  }
  const isBack = () => {
    return false;
  };
  return [...log, isBack(), [0, ...groups].join("")];
}`;

Deno.test("guardEdits() forces choices and verdicts, empties lists, and removes the steps of error handlers", () => {
  const edits = guardEdits("a.ts", SOURCE, false);
  const program = `${withSwitches("a.ts", SOURCE, edits)}; return run`;
  const outcomes = [...edits.keys()].map((active) => {
    const forcedValue = (id: number, forced: boolean, value: unknown) => id === active ? forced : value;
    const run = new Function("isEdited", "forcedValue", program)((id: number) => id === active, forcedValue);
    return run(false, [6]).join(" ");
  });
  deepStrictEqual(outcomes, [
    "schema failed false 06",
    "write failed false 06",
    "write stored failed false 06",
    "write failed false 06",
    "write false 06",
    "write failed true 06",
    "false 06",
    "write failed false 0",
  ]);
});
