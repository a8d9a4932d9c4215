/** `deno check` fails on this file if the types of live queries change. */
import assert from "node:assert/strict";
import { z } from "zod";
import { type Database, type ModuleCalls, sql } from "../mod.ts";
import { currentUser, local, procedures, reads, withInput } from "../procedures/mod.ts";

const board = procedures(
  {
    add: (db, input: { title: string }) => db.run(sql`INSERT INTO task VALUES (${input.title})`).changes,
    rename: withInput(z.string(), (db, title) => db.run(sql`UPDATE task SET title = ${title}`).changes),
    ...reads({
      has: withInput(
        z.string(),
        (db, title) => db.all(sql`SELECT 1 FROM task WHERE title = ${title}`).length > 0,
      ),
      me: (db) => currentUser(db)?.id ?? "",
      list(db, input: { prefix: string }) {
        return db.all<{ title: string }>(sql`SELECT title FROM task WHERE title LIKE ${input.prefix} || '%'`);
      },
      watch: (db) => db.all("SELECT * FROM task").length,
    }),
  },
  { migrations: ["CREATE TABLE task (title TEXT)"] },
);

/** This function is only type-checked, never called. */
export async function usesOfLiveQueries(db: Database): Promise<ModuleCalls<typeof board>> {
  const calls = db.module<typeof board>("board");
  calls.list.watch({ prefix: "a" }, (rows) => rows satisfies { title: string }[], {
    onError: ({ code }) => code,
  });
  calls.watch.watch((count) => count satisfies number);
  calls.has.watch("a", (isFound) => isFound satisfies boolean);
  calls.me.watch((id) => id satisfies string);
  // @ts-expect-error a procedure that writes cannot be watched, with or without a schema
  calls.rename.watch("a", () => {});
  // @ts-expect-error the input is required
  calls.list.watch(() => {});
  // @ts-expect-error prefix must be a string
  calls.list.watch({ prefix: 1 }, () => {});
  // @ts-expect-error the result is not a string
  calls.list.watch({ prefix: "a" }, (rows: string) => rows);
  // @ts-expect-error a procedure that writes cannot be watched
  calls.add.watch({ title: "a" }, () => {});
  for await (const rows of db.live<{ title: string }>(sql`SELECT title FROM task`)) {
    // @ts-expect-error there is no such column
    rows[0]?.name;
  }
  return calls;
}

Deno.test("local() supports live() and watch(), and shows only committed data", async () => {
  const db = local({ board });
  const { add, list } = db.module<typeof board>("board");
  const live = db.live<{ title: string }>("SELECT title FROM task");
  assert.deepEqual((await live.next()).value, []);
  const seen: unknown[] = [];
  const isSeen = new Promise((resolve) =>
    list.watch({ prefix: "b" }, (rows) => seen.push(rows) === 2 && resolve(rows))
  );
  await assert.rejects(db.live("SELECT * FROM missing").next(), { code: "sql_error" });
  const next = live.next();
  await assert.rejects(db.transaction(async (tx) => {
    await tx.execute("INSERT INTO task VALUES ('bad')");
    await tx.query("SELECT 1");
    throw new Error("Roll back");
  }));
  await add({ title: "a" });
  assert.deepEqual((await next).value, [{ title: "a" }]);
  await add({ title: "b" });
  await isSeen;
  assert.deepEqual(seen, [[], [{ title: "b" }]]);
  const { me } = db.as("ann").module<typeof board>("board");
  assert.equal(await new Promise((resolve) => me.watch(resolve)), "ann");
  db.close();
  assert.equal((await live.next()).done, true);
});
