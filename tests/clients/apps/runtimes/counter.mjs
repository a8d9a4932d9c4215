// The application that runs in every runtime. Like most applications, it shares one client between requests.
import { sql } from "drizzle-orm";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { Kysely } from "kysely";
import { connect } from "walraft";
import { drizzle } from "walraft/drizzle";
import { transactionWithReruns, WalraftDialect } from "walraft/kysely";
import { database, redirectingUrl, urls } from "./settings.mjs";

const db = connect(urls, { database });
const kysely = new Kysely({ dialect: new WalraftDialect(db) });
const orm = drizzle(db);
const counter = sqliteTable("counter", { n: integer() });

export const readers = {
  client: () => db.first("SELECT n FROM counter"),
  transaction: () => db.transaction((tx) => tx.first("SELECT n FROM counter")),
  kysely: () => kysely.selectFrom("counter").select("n").executeTakeFirst(),
  drizzle: () => orm.select().from(counter).get(),
};

const actions = {
  ready: () => "ready",
  read: () => Promise.all(Object.values(readers).map(async (read) => (await read()).n)),
  // Adds 4 to the counter.
  async write() {
    await db.execute("UPDATE counter SET n = n + 1");
    await db.transaction(async (tx) => {
      const { n } = await tx.first("SELECT n FROM counter");
      await tx.run("UPDATE counter SET n = ?", [n + 1]);
    });
    await transactionWithReruns(
      kysely,
      (trx) => trx.updateTable("counter").set((eb) => ({ n: eb("n", "+", 1) })).execute(),
    );
    await orm.transaction((tx) => tx.update(counter).set({ n: sql`n + 1` }), { rerun: true });
    return "written";
  },
  redirect: () =>
    connect(redirectingUrl, { database, token: "secret", discover: false }).first("SELECT 1")
      .catch(({ code, retry }) => [code, retry]),
};

export async function handle(request) {
  try {
    return Response.json({ result: await actions[request.url.split("/").at(-1)]() });
  } catch (error) {
    return new Response(`${error.stack}\n${error.cause}`, { status: 500 });
  }
}
