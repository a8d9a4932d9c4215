/** Applications that limit their HTTP connections. */
import { Kysely } from "kysely";
import { limitedFetch } from "../../support/limited_fetch.ts";
import type { Program } from "../program.ts";

export const POOL_PROGRAMS: readonly Program[] = [{
  name: "Kysely runs queries inside a large stream, with one connection",
  async run({ db, url, modules, note }) {
    await db.execute(
      `CREATE TABLE page AS WITH RECURSIVE n (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n LIMIT 2000)
      SELECT id, hex(zeroblob(500)) AS body FROM n`,
    );
    const limited = new modules.Client(url, { fetch: limitedFetch(fetch, 1) }).database(db.name);
    const kysely = new Kysely<{ page: { id: number } }>({ dialect: new modules.WalraftDialect(limited) });
    const pages = () => kysely.selectFrom("page").selectAll();
    const calls = {
      "a write": () => kysely.deleteFrom("page").where("id", "=", 2_000).execute(),
      "another stream": () => Array.fromAsync(pages().stream()),
      "a query without Kysely": () => limited.first("SELECT 1"),
    };
    const countRows = async (call: () => Promise<unknown>): Promise<number> => {
      let count = 0;
      for await (const _ of pages().stream()) if (count++ === 0) await call();
      return count;
    };
    for (const [label, call] of Object.entries(calls)) await note(label, countRows(call));
  },
}];
