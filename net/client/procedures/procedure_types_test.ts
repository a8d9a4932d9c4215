/** Compile-time assertions. `deno check` fails on this file if the module types change. */
import assert from "node:assert/strict";
import * as z from "zod/mini";
import type notes from "../../../tests/support/notes.ts";
import type { NoteErrors } from "../../../tests/support/notes.ts";
import { asProcedureError } from "../mod.ts";
import {
  currentUser,
  type ModuleCalls,
  ProcedureError,
  procedures,
  reads,
  sql,
  type User,
  withInput,
  type WithInternal,
} from "./mod.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;
/** Compiles only if the two types are identical. */
function same<A, B>(
  ..._proof: Equal<A, B> extends true ? [] : [{ readonly expected: B; readonly found: A }]
): void {}

interface Tree {
  name: string;
  children: Tree[];
}

interface Sale {
  id: number;
  at: string;
}

const orders = procedures(
  {
    buy(db, input: { item: number }) {
      const item = db.first<{ stock: number }>(sql`SELECT stock FROM item WHERE id = ${input.item}`);
      if (!item?.stock) throw new Error("Sold out");
      db.run(sql`UPDATE item SET stock = stock - 1 WHERE id = ${input.item}`);
      db.jobs.add("mail.receipt", { item: input.item });
      return { left: item.stock - 1 };
    },
    cleanup: (db) => void db.run("DELETE FROM sale"),
    echo: (_db, tree: Tree) => tree,
    newest: (db, options?: { after?: bigint }) => db.first<Sale>("SELECT * FROM sale", [options?.after ?? 0]),
    anything: (_db, input: unknown) => input,
    ...reads({
      stock: (db, input: { item: number }) => db.all("SELECT stock FROM item", [input.item]).length,
    }),
  },
  { timers: { cleanup: { every: "1m" } }, migrations: ["CREATE TABLE sale(id INTEGER PRIMARY KEY, at)"] },
);

type Calls = ModuleCalls<typeof orders>;

/** This function is only type-checked, never called. */
export function usesOfModules(calls: Calls): void {
  same<ModuleCalls<{ default: typeof orders }>, Calls>();
  same<Calls["buy"], (input: { item: number }) => Promise<{ left: number }>>();
  same<Calls["cleanup"], () => Promise<null>>();
  same<Calls["newest"], (options?: { after?: bigint }) => Promise<Sale | null>>();
  same<Calls["echo"], (tree: Tree) => Promise<Tree>>();
  same<Calls["stock"], (input: { item: number }) => Promise<number>>();
  same<Calls["anything"], (input: unknown) => Promise<unknown>>();
  // @ts-expect-error item must be a number
  calls.buy({ item: "7" });
  // @ts-expect-error an untyped input cannot be used
  procedures({ buy: (_db, input) => input.item });
  // @ts-expect-error there is no such procedure
  procedures({ buy: () => 1 }, { timers: { sell: { every: "1m" } } });
  // @ts-expect-error a read-only procedure cannot write
  reads({ stock: (db) => db.run("DELETE FROM item").changes });
}

/** This function is only type-checked, never called. */
export async function usesOfCallers(
  calls: ModuleCalls<typeof notes>,
  all: ModuleCalls<WithInternal<typeof notes>>,
): Promise<void> {
  same<Parameters<typeof calls.add>, [input: { text: string; tags?: string[] | undefined }]>();
  same<Parameters<typeof calls.remove>, [input: { id: number }]>();
  same<Parameters<typeof calls.list>, [input?: { limit: number } | undefined]>();
  same<Parameters<typeof calls.whoami>, []>();
  same<ReturnType<typeof calls.whoami>, Promise<User | null>>();
  same<ReturnType<typeof calls.list>, Promise<{ text: string }[]>>();
  same<Extract<keyof typeof calls, "purge" | "count">, never>();
  same<ReturnType<typeof all.count>, Promise<number>>();
  const thrown = await calls.list().then(() => undefined, asProcedureError<NoteErrors>);
  if (thrown?.code === "not_yours") same<typeof thrown.data, { id: bigint; owner: string }>();
  if (thrown?.code === "invalid_input") same<typeof thrown.data.issues[0]["message"], string>();
  // @ts-expect-error the caller may have no user
  procedures({ me: (db) => currentUser(db).id });
  procedures({ walk: (_db, id: number, depth = 0) => id + depth });
  // @ts-expect-error a read-only procedure cannot write
  reads({ stock: withInput(z.number(), (db) => db.run("DELETE FROM item").changes) });
  // @ts-expect-error the input has the schema's type
  procedures({ buy: withInput(z.number(), (_db, input) => input.length) });
  // @ts-expect-error a procedure cannot be async
  procedures({ buy: withInput(z.number(), () => Promise.resolve(1)) });
  // @ts-expect-error there is no such code
  new ProcedureError<NoteErrors>("sold_out", "Sold out");
  // @ts-expect-error the data is missing
  new ProcedureError<NoteErrors>("not_yours", "Not yours");
  new ProcedureError("anything", "Without types", { a: 1 });
}

const REJECTED: readonly (readonly [source: string, word: RegExp])[] = [
  [
    "async buy(db) { await db.run('') }",
    /"A procedure cannot use async or await: its database calls are synchronous/,
  ],
  ["buy: () => ({ at: new Date() })", /"A Date cannot be passed or returned: use a string/],
  ["buy: (_db, input: { at: Date[] }) => input.at.length", /"A Date cannot be passed or returned/],
  ["buy: () => [new Map()]", /"A Map or Set cannot be passed or returned: use an object or an array"/],
  ["buy: () => () => 1", /"A function cannot be passed or returned: use plain data"/],
];

Deno.test("procedures() explains unsupported signatures in the compiler's error message", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-types-" });
  try {
    const library = new URL("./mod.ts", import.meta.url);
    const lines = REJECTED.map(([source]) => `procedures({ ${source} });`);
    const file = `${directory}/refused.ts`;
    await Deno.writeTextFile(file, [`import { procedures } from "${library}";`, ...lines].join("\n"));
    const { success, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["check", "--quiet", file],
      env: { NO_COLOR: "1" },
    }).output();
    assert.ok(!success);
    const errors = new TextDecoder().decode(stderr).split(/^TS\d+ \[ERROR\]: (?=\S)/m).slice(1);
    assert.equal(errors.length, REJECTED.length);
    for (const [index, [, words]] of REJECTED.entries()) assert.match(errors[index]!, words);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});
