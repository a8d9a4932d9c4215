/** A shop's checkout, written with Kysely for both walraft and PostgreSQL. */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { sql } from "kysely";

const ROWS = 50_000;
const STOCK = 1_000_000;
const NUMBERS = `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})`;

/** The variant with a trigger has its own tables, whose names start with `logged_`. */
const salesTables = (prefix) => [
  `CREATE TABLE ${prefix}sale (id TEXT PRIMARY KEY, customer INTEGER NOT NULL REFERENCES customer,
    total INTEGER NOT NULL, channel TEXT, created_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP)`,
  `CREATE TABLE ${prefix}item (sale TEXT NOT NULL REFERENCES ${prefix}sale, sku TEXT NOT NULL REFERENCES product,
    price INTEGER NOT NULL, PRIMARY KEY (sale, sku))`,
];

const TABLES = [
  "CREATE TABLE customer (id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE, name TEXT NOT NULL)",
  `INSERT INTO customer ${NUMBERS} SELECT i, concat('user', i, '@example.com'), concat('User ', i) FROM n`,
  "CREATE TABLE product (sku TEXT PRIMARY KEY, price INTEGER NOT NULL, stock INTEGER NOT NULL CHECK (stock >= 0))",
  `INSERT INTO product ${NUMBERS} SELECT concat('SKU-', i), 100 + i % 900, ${STOCK} FROM n`,
  ...salesTables(""),
  ...salesTables("logged_"),
  "CREATE TABLE sale_log (sale TEXT PRIMARY KEY)",
];
const LOG_SALE = "INSERT INTO sale_log VALUES (new.id);";

export const SHOP_SCHEMA = {
  sqlite: [...TABLES, `CREATE TRIGGER log_sale AFTER INSERT ON logged_sale BEGIN ${LOG_SALE} END`],
  postgres: [
    ...TABLES,
    `CREATE FUNCTION log_sale() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${LOG_SALE} RETURN NULL; END $$`,
    "CREATE TRIGGER log_sale AFTER INSERT ON logged_sale FOR EACH ROW EXECUTE FUNCTION log_sale()",
  ],
};

const CHANNEL_OF = {
  sqlite: (json) => sql`json_extract(${json}, '$.channel')`,
  postgres: (json) => sql`json_extract_path_text(${json}::text::json, 'channel')`,
};

/** The number of acknowledged sales, by the prefix of their tables. */
const sales = { "": 0, logged_: 0 };

/** Returns whether the checkout's results were right. */
export async function checkout(db, id, { hasTrigger = false, pauseMs = 0 } = {}) {
  const prefix = hasTrigger ? "logged_" : "";
  const skus = Array.from({ length: 1 + id % 3 }, (_, at) => `SKU-${id + at * 400}`);
  const pause = () => pauseMs > 0 ? sleep(pauseMs) : undefined;
  const isRight = await db.kyselyTransaction(async (trx) => {
    const customer = await trx.selectFrom("customer").select(["id", "name"])
      .where("email", "=", sql`lower(${`User${id}@Example.com`})`).executeTakeFirstOrThrow();
    await pause();
    const products = await trx.selectFrom("product").select(["sku", "price"]).where("sku", "in", skus)
      .execute();
    await pause();
    const sale = await trx.insertInto(`${prefix}sale`).values({
      id: randomUUID(),
      customer: customer.id,
      total: products.reduce((sum, { price }) => sum + price, 0),
      channel: hasTrigger ? CHANNEL_OF[db.dialect]('{"channel":"web"}') : "web",
    }).returning(["id", "channel"]).executeTakeFirstOrThrow();
    await pause();
    await trx.insertInto(`${prefix}item`).values(products.map((each) => ({ sale: sale.id, ...each })))
      .execute();
    await pause();
    const { numUpdatedRows } = await trx.updateTable("product").set({ stock: sql`stock - 1` })
      .where("sku", "in", skus).executeTakeFirstOrThrow();
    return customer.id === id && sale.channel === "web" && Number(numUpdatedRows) === skus.length;
  });
  sales[prefix]++;
  return isRight;
}

/** Returns queries that must each give 0, by the name of their invariant. */
export function shopInvariants() {
  const ofSales = Object.entries(sales).flatMap(([prefix, count]) => [
    [`each ${prefix}sale is stored once`, `SELECT count(*) - ${count} FROM ${prefix}sale`],
    [
      `each ${prefix}sale has its items`,
      `SELECT count(*) FROM ${prefix}sale s
        WHERE total <> (SELECT coalesce(sum(price), 0) FROM ${prefix}item WHERE sale = s.id)`,
    ],
  ]);
  return {
    ...Object.fromEntries(ofSales),
    "the trigger ran once per sale": `SELECT count(*) - ${sales.logged_} FROM sale_log`,
    "the stock matches the items": `SELECT sum(${STOCK} - stock) - (SELECT count(*) FROM item)
      - (SELECT count(*) FROM logged_item) FROM product`,
  };
}
