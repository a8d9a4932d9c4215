/** The Node.js application of `client_bench.ts`. It reads one round per line, and prints each outcome. */
import { Buffer } from "node:buffer";
import { Socket } from "node:net";
import process from "node:process";
import { createInterface } from "node:readline";
import { Kysely, PostgresDialect } from "kysely";
import { checkout, SHOP_SCHEMA, shopInvariants } from "./checkout.mjs";
import { BLOG_SCHEMA, page } from "./page.mjs";
import { posts, POSTS_SCHEMA } from "./posts.mjs";

const ROWS = 50_000;
const SCHEMA = [
  "CREATE TABLE account (id INTEGER PRIMARY KEY, name TEXT, email TEXT, balance INTEGER)",
  `INSERT INTO account WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
    SELECT i, concat('User ', i), concat('user', i, '@example.com'), 1000 FROM n`,
  "CREATE TABLE entry (id INTEGER PRIMARY KEY, account INTEGER, note TEXT)",
  "CREATE INDEX entry_account ON entry (account)",
  ...POSTS_SCHEMA,
];
const SELECT = "SELECT id, name, email, balance FROM account";
const INSERT = "INSERT INTO entry (account, note) VALUES (?, ?)";
const UPDATE = "UPDATE account SET balance = balance + ? WHERE id = ?";

/** How often a transaction's callback ran again in the current round. */
let reruns = 0;

function countingReruns(work) {
  let runs = 0;
  return (tx) => {
    if (runs++ > 0) reruns++;
    return work(tx);
  };
}

/** Each workload returns whether its result was right. */
const WORKLOADS = {
  read: async (db, id) => (await db.query(`${SELECT} WHERE id = ?`, [id])).rows[0].id === id,
  rows: async (db, id) =>
    (await db.query(`${SELECT} WHERE id >= ? ORDER BY id LIMIT 1000`, [id])).rows[999].id === id + 999,
  insert: async (db, id) => (await db.execute(INSERT, [id, "A note"])).changes === 1,
  transaction: (db, id) =>
    db.transaction(countingReruns(async (tx) => {
      await tx.execute(UPDATE, [-1, id]);
      await tx.execute(UPDATE, [1, id + 500]);
      return await WORKLOADS.insert(tx, id) && await WORKLOADS.read(tx, id);
    })),
  async batch(db, id) {
    const { results } = await db.batch([
      { sql: UPDATE, params: [-1, id] },
      { sql: UPDATE, params: [1, id + 500] },
      { sql: INSERT, params: [id, "A note"] },
      { sql: `${SELECT} WHERE id = ?`, params: [id] },
    ]);
    return results[3].rows[0].id === id;
  },
  page,
  "posts-20": posts(20),
  "posts-100": posts(100),
  "posts-1000": posts(1_000),
  checkout,
  "checkout-trigger": (db, id) => checkout(db, id, { hasTrigger: true }),
  "checkout-pauses": (db, id) => checkout(db, id, { pauseMs: 1 }),
  // `runRound` adds the delay.
  "checkout-delay": checkout,
};

/** Each driver gets the methods of walraft's client. The others use prepared statements and ten connections. */
const DRIVERS = {
  async walraft({ url, token, isConcurrent }) {
    const { connect } = await import("walraft");
    const { transactionWithReruns, WalraftDialect } = await import("walraft/kysely");
    const database = isConcurrent ? "concurrent" : "main";
    const admin = connect(url, { token, timeoutMs: 300_000 });
    await admin.database(database).batch([...SCHEMA, ...SHOP_SCHEMA.sqlite, ...BLOG_SCHEMA, "ANALYZE"]);
    if (isConcurrent) await admin.database(database).execute("PRAGMA concurrent_transactions = ON");
    const own = token && await admin.createToken({ grants: [{ database, right: "write" }] });
    const db = connect(url, { token: own?.token, database });
    const kysely = new Kysely({ dialect: new WalraftDialect(db) });
    return {
      dialect: "sqlite",
      query: (text, params) => db.query(text, params),
      execute: (text, params) => db.execute(text, params),
      transaction: (work) => db.transaction(work),
      batch: (statements) => db.batch(statements),
      kyselyTransaction: (work) => transactionWithReruns(kysely, countingReruns(work)),
    };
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
  /** With a token, it uses TLS. Each application has its own schema, because the invariants count its own writes. */
  async postgres({ url, token }) {
    const { default: postgres } = await import("postgres");
    const templates = {};
    const templateOf = (text) => templates[text] ??= Object.assign(text.split("?"), { raw: text.split("?") });
    const adapt = (sql) => ({
      query: async (text, params = []) => ({ rows: await sql(templateOf(text), ...params) }),
      execute: async (text, params) => ({ changes: (await sql(templateOf(text), ...params)).count }),
      transaction: (work) => sql.begin((tx) => work(adapt(tx))),
      // postgres.js pipelines the statements if the callback returns them as an array.
      async batch(statements) {
        const all = await sql.begin((tx) =>
          statements.map((each) => tx(templateOf(each.sql), ...each.params))
        );
        return { results: all.map((rows) => ({ rows })) };
      },
    });
    const connection = { search_path: token === undefined ? "plain" : "tls" };
    // postgres.js verifies a certificate only against a host name.
    const sql = token === undefined
      ? postgres(url, { connection })
      : postgres(url.replace("127.0.0.1", "localhost"), { connection, password: token, ssl: "verify-full" });
    await sql.unsafe(`CREATE SCHEMA ${connection.search_path}`);
    for (const text of SCHEMA) await sql.unsafe(text.replace("INTEGER PRIMARY", "SERIAL PRIMARY"));
    for (const text of [...SHOP_SCHEMA.postgres, ...BLOG_SCHEMA, "VACUUM ANALYZE"]) await sql.unsafe(text);
    const kysely = new Kysely({ dialect: new PostgresDialect({ pool: asPgPool(sql) }) });
    const kyselyTransaction = (work) => kysely.transaction().execute(work);
    return { ...adapt(sql), dialect: "postgres", kyselyTransaction };
  },
};

/** Kysely expects the interface of the package `pg`, which would parse every statement again. */
function asPgPool(sql) {
  return {
    async connect() {
      const connection = await sql.reserve();
      return {
        async query(text, params) {
          const rows = await connection.unsafe(text, params, { prepare: true });
          return { rows, command: rows.command, rowCount: rows.count };
        },
        release: () => connection.release(),
      };
    },
  };
}

/** Delays every write to a TCP socket, like a network round trip. Returns a function that ends the delay. */
function delayWrites(ms) {
  const { write } = Socket.prototype;
  Socket.prototype.write = function (data, ...rest) {
    const copy = typeof data === "string" ? data : Buffer.from(data);
    // A client may wait for this callback before it writes again, which a real network would not delay.
    if (typeof rest.at(-1) === "function") process.nextTick(rest.pop());
    setTimeout(() => this.destroyed || write.call(this, copy, ...rest), ms);
    return true;
  };
  return async () => {
    // The delayed writes must leave before any later one.
    await new Promise((resolve) => setTimeout(resolve, ms));
    Socket.prototype.write = write;
  };
}

async function checkInvariants(db) {
  const invariants = {
    "transfers keep the total balance": `SELECT sum(balance) - ${ROWS * 1000} FROM account`,
    ...db.dialect !== undefined && shopInvariants(),
  };
  for (const [name, text] of Object.entries(invariants)) {
    const [difference] = Object.values((await db.query(text)).rows[0]);
    if (Number(difference) !== 0) throw new Error(`An invariant is off by ${difference}: ${name}`);
  }
  return {};
}

async function runRound(db, { workload, calls, ms }) {
  const endDelay = workload === "checkout-delay" ? delayWrites(1) : undefined;
  reruns = 0;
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
  const outcome = { count, reruns, ms: performance.now() - startMs, cpuUs: user + system };
  await endDelay?.();
  return outcome;
}

let db;
for await (const line of createInterface({ input: process.stdin })) {
  const round = JSON.parse(line);
  db ??= await DRIVERS[round.driver](round);
  console.log(JSON.stringify(round.isCheck ? await checkInvariants(db) : await runRound(db, round)));
}
process.exit();
