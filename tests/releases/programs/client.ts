/** Applications that use the TypeScript client, on a node and with `local()`. */
import type { Database } from "../../../net/client/database.ts";
import type { Program, ProgramContext } from "../program.ts";

const PLANS =
  "CREATE TABLE plan (id INTEGER PRIMARY KEY, price UNIQUE); INSERT INTO plan VALUES (1, 5), (2, 6);";

type Shared = Pick<Database, "query" | "first" | "execute" | "batch" | "transaction" | "cache">;

/** Returns a program that runs `work` on a node and on a local database. Both start with two plans. */
function everywhere(
  name: string,
  work: (db: Shared, note: ProgramContext["note"]) => Promise<void>,
): Program {
  return {
    name,
    async run({ db, modules, note }) {
      const local = modules.local();
      for (const [place, each] of [["node", db], ["local", local]] as const) {
        await each.migrate([PLANS]);
        await work(each, (label, result) => note(`${place}: ${label}`, result));
      }
      local.close();
    },
  };
}

export const CLIENT_PROGRAMS: readonly Program[] = [
  everywhere("values keep their types", async (db, note) => {
    const values = [1, 1.5, 2n ** 60n, "a\0é", new Uint8Array([0, 255]), null, true];
    for (const value of values) {
      await note(Deno.inspect(value), db.first("SELECT ?1 AS value, typeof(?1) AS type", [value]));
    }
    await note("named", db.first("SELECT :a + :b AS sum", { a: 1, b: 2 }));
    await note("missing parameter", db.first("SELECT ?, ?", [1]));
  }),
  everywhere("writes report their changes and errors", async (db, note) => {
    const execute = async (sql: string): Promise<unknown> => {
      const { changes, lastInsertRowid, rows } = await db.execute(sql);
      return { changes, lastInsertRowid, rows };
    };
    await note("insert", execute("INSERT INTO plan (price) VALUES (7), (8) RETURNING id"));
    await note("duplicate", execute("INSERT INTO plan (price) VALUES (5)"));
    await note("syntax error", execute("INSER"));
    await note("write in a query", db.query("DELETE FROM plan"));
    await note("failed batch", db.batch(["DELETE FROM plan", "SELECT * FROM missing"]));
    await note("rows", db.first("SELECT group_concat(price) AS prices FROM plan"));
  }),
  everywhere("transactions commit and roll back", async (db, note) => {
    const raise = "UPDATE plan SET price = price + 10";
    await note(
      "commit",
      db.transaction((tx) => tx.execute(raise).then(() => tx.first("SELECT max(price) FROM plan"))),
    );
    await note("failure", db.transaction((tx) => tx.execute(raise).then(() => tx.execute("INSER"))));
    await note("rows", db.first("SELECT group_concat(price) AS prices FROM plan"));
  }),
  everywhere("a query runs outside an open transaction", async (db, note) => {
    const price = (): Promise<unknown> => db.first("SELECT price FROM plan WHERE id = 1");
    await note(
      "another row",
      db.transaction((tx) => tx.execute("UPDATE plan SET price = 0 WHERE id = 2").then(price)),
    );
    await note("after adding a job", db.transaction((tx) => tx.jobs.add("mail.x", 1).then(price)));
  }),
  everywhere("the cache stores values", async (db, note) => {
    await db.cache.set("user:7", { name: "Ann", tags: [1, null] });
    await note("stored", db.cache.get("user:7"));
    await db.cache.delete("user:7");
    await note("deleted", db.cache.get("user:7"));
  }),
  {
    name: "the client passes options to fetch",
    async run({ db, url, modules, note }) {
      await db.migrate([PLANS]);
      // Frameworks such as Next.js replace fetch, and decide by this option whether a page can be cached.
      const modesWith = async (options: { readonly prerender?: boolean }): Promise<unknown[]> => {
        const modes = new Set<unknown>();
        const client = new modules.Client(url, {
          ...options,
          fetch(target, init) {
            modes.add(init.cache);
            return fetch(target, init);
          },
        });
        await client.database(db.name).first("SELECT 1");
        return [...modes];
      };
      await note("cache", modesWith({}));
      await note("cache for pages that set revalidate", modesWith({ prerender: true }));
    },
  },
];
