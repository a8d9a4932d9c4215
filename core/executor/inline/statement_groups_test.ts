import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { StatementGroups } from "./statement_groups.ts";

Deno.test("StatementGroups runs equal statements consecutively at the end of the turn, despite a failure", async () => {
  const ends: (() => void)[] = [];
  const groups = new StatementGroups((callback) => void ends.push(callback));
  const ran: string[] = [];
  const add = (name: string) => groups.add(name[0]!, () => (ran.push(name), name));
  const failed = groups.add("a", () => JSON.parse(""));
  const results = ["a1", "b1", "a2"].map(add);
  const nested = groups.add("b", () => add("b2"));
  deepStrictEqual([ran, ends.length], [[], 1]);
  ends.pop()!();
  await rejects(failed, SyntaxError);
  deepStrictEqual([ran, await Promise.all(results)], [["a1", "a2", "b1"], ["a1", "b1", "a2"]]);
  ends.pop()!();
  equal(await nested, "b2");
});
