/** The Node.js application of `client_bench.ts`. It reads one round per line, and prints each outcome. */
import process from "node:process";
import { createInterface } from "node:readline";

const ROWS = 50_000;
const SCHEMA = [
  "CREATE TABLE account (id INTEGER PRIMARY KEY, name TEXT, email TEXT, balance INTEGER)",
  `INSERT INTO account WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
    SELECT i, concat('User ', i), concat('user', i, '@example.com'), 1000 FROM n`,
  "CREATE TABLE entry (id INTEGER PRIMARY KEY, account INTEGER, note TEXT)",
  "CREATE INDEX entry_account ON entry (account)",
  "ANALYZE",
];
const SELECT = "SELECT id, name, email, balance FROM account";
const UPDATE = "UPDATE account SET balance = balance + ? WHERE id = ?";

/** Each workload returns whether its result was right. */
const WORKLOADS = {
  read: async (db, id) => (await db.query(`${SELECT} WHERE id = ?`, [id])).rows[0].id === id,
  rows: async (db, id) =>
    (await db.query(`${SELECT} WHERE id >= ? ORDER BY id LIMIT 1000`, [id])).rows[999].id === id + 999,
  insert: async (db, id) =>
    (await db.execute("INSERT INTO entry (account, note) VALUES (?, ?)", [id, "A note"])).changes === 1,
  transaction: (db, id) =>
    db.transaction(async (tx) => {
      await tx.execute(UPDATE, [-1, id]);
      await tx.execute(UPDATE, [1, id + 500]);
      return await WORKLOADS.insert(tx, id) && await WORKLOADS.read(tx, id);
    }),
};

/** Each driver gets the methods of walraft's client. The others use prepared statements and ten connections. */
const DRIVERS = {
  async walraft({ url, token }) {
    const { connect } = await import("walraft");
    const admin = connect(url, { token });
    await admin.database("main").batch(SCHEMA);
    const own = token &&
      await admin.createToken({ grants: [{ database: "main", right: "write" }] });
    return connect(url, { token: own?.token, database: "main" });
  },
  /** It uses the tables that walraft's client created. */
  async mysql2({ url }) {
    const { createPool } = await import("mysql2/promise");
    const adapt = (target) => ({
      query: async (text, params) => ({ rows: (await target.execute(text, params))[0] }),
      execute: async (text, params) => ({ changes: (await target.execute(text, params))[0].affectedRows }),
      async transaction(work) {
        const connection = await target.getConnection();
        await connection.beginTransaction();
        const result = await work(adapt(connection));
        await connection.commit();
        connection.release();
        return result;
      },
    });
    return adapt(createPool(url));
  },
  async postgres({ url }) {
    const { default: postgres } = await import("postgres");
    const templates = {};
    const templateOf = (text) => templates[text] ??= Object.assign(text.split("?"), { raw: text.split("?") });
    const adapt = (sql) => ({
      query: async (text, params) => ({ rows: await sql(templateOf(text), ...params) }),
      execute: async (text, params) => ({ changes: (await sql(templateOf(text), ...params)).count }),
      transaction: (work) => sql.begin((tx) => work(adapt(tx))),
    });
    const sql = postgres(url);
    for (const text of SCHEMA) await sql.unsafe(text.replace("INTEGER PRIMARY", "SERIAL PRIMARY"));
    return adapt(sql);
  },
};

async function runRound(db, { workload, calls, ms }) {
  const before = process.cpuUsage();
  const startMs = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: calls }, async () => {
    do {
      const id = 1 + Math.floor(Math.random() * (ROWS - 1_000));
      if (!await WORKLOADS[workload](db, id)) throw new Error(`The ${workload} workload got a wrong result`);
      count++;
    } while (performance.now() - startMs < ms);
  }));
  const { user, system } = process.cpuUsage(before);
  return { count, ms: performance.now() - startMs, cpuUs: user + system };
}

let db;
for await (const line of createInterface({ input: process.stdin })) {
  const round = JSON.parse(line);
  db ??= await DRIVERS[round.driver](round);
  console.log(JSON.stringify(await runRound(db, round)));
}
process.exit();
