import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import { ClientMemory, Kept } from "./client_memory.ts";
import { StatementTable } from "./statement_table.ts";

const statement = (text: string): { text: string } => ({ text });

Deno.test("StatementTable assigns the lowest free ID and reuses removed ones", () => {
  const table = new StatementTable(new Kept(new ClientMemory(), () => "main"));
  deepStrictEqual(["a", "b", "c"].map((text) => table.add(statement(text))), [0, 1, 2]);
  table.remove(1);
  strictEqual(table.get(1), undefined);
  strictEqual(table.remove(1), undefined);
  strictEqual(table.add(statement("d")), 1);
  strictEqual(table.get(1)?.text, "d");
});

Deno.test("StatementTable limits the number and total length of statements", () => {
  const many = new StatementTable(new Kept(new ClientMemory(), () => "main"));
  for (let id = 0; id < LIMITS.preparedStatementsMax; id++) many.add(statement("s"));
  throws(() => many.add(statement("s")), /finalize some/);
  const large = new StatementTable(new Kept(new ClientMemory(), () => "main"));
  large.add(statement("x".repeat(LIMITS.preparedCharactersMax)));
  throws(() => large.add(statement("s")), /finalize some/);
  large.remove(0);
  strictEqual(large.add(statement("s")), 0);
  throws(() => large.add(statement("x".repeat(LIMITS.preparedCharactersMax))), /finalize some/);
});

Deno.test("all connections share one memory limit, and closing a connection frees its share", () => {
  const memory = new ClientMemory();
  const text = "x".repeat(LIMITS.preparedCharactersMax);
  const connections: Kept[] = [];
  const prepare = (): void => {
    const kept = new Kept(memory, () => "main");
    new StatementTable(kept).add(statement(text));
    connections.push(kept);
  };
  throws(() => {
    for (let count = 0; count < 1_000; count++) prepare();
  }, /use too much memory/);
  strictEqual(connections.length, Math.floor(LIMITS.keptBytesMax * 4 / 5 / text.length));
  connections.pop()!.clear();
  prepare();
  for (const kept of connections) kept.clear();
  strictEqual(memory.kept.bytes, 0);
});

Deno.test("StatementTable charges a statement's memory only while it holds the statement", () => {
  const kept = new SharedBudget({ bytesMax: 500 });
  const table = new StatementTable(new Kept({ kept }, () => "main"));
  const id = table.add(statement("abc"));
  throws(() => table.add(statement("x".repeat(LIMITS.preparedCharactersMax - 3))), /use too much memory/);
  deepStrictEqual([table.add(statement("d")), kept.bytes], [1, 404]);
  deepStrictEqual([table.remove(id), table.remove(id), kept.bytes], [statement("abc"), undefined, 201]);
});
