/** An example module, written as a user would write it. */
import { procedures, reads, sql } from "walraft/procedures";

// deno-lint-ignore walraft/no-default-export -- Modules use a default export.
export default procedures(
  {
    buy(db, input: { item: number }) {
      const item = db.first<{ stock: number }>(sql`SELECT stock FROM item WHERE id = ${input.item}`);
      if (!item?.stock) throw new Error("Sold out");
      db.run(sql`UPDATE item SET stock = stock - 1 WHERE id = ${input.item}`);
      return { left: item.stock - 1 };
    },
    ...reads({
      stock: (db, input: { item: number }) =>
        db.first<{ stock: number }>("SELECT stock FROM item WHERE id = ?", [input.item])?.stock ?? 0,
    }),
  },
  { migrations: ["CREATE TABLE item(id INTEGER PRIMARY KEY, stock INTEGER NOT NULL)"] },
);
