/** Captures tables as MySQL clients see them before and after ALTER TABLE. */
import type { PacketClient } from "./packet_client.ts";

const SETUP = [
  "DROP DATABASE IF EXISTS altered",
  "CREATE DATABASE altered",
  "USE altered",
  "CREATE TABLE customer (id INT PRIMARY KEY, name VARCHAR(20))",
  "INSERT INTO customer VALUES (1, 'Ann'), (2, 'Bob')",
  `CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, customer_id INT, name VARCHAR(20) DEFAULT 'x', price DECIMAL(8, 2), n INT,
    KEY kn (n), KEY both_ (name, n), UNIQUE KEY un (name))`,
  "INSERT INTO t (customer_id, name, price, n) VALUES (1, 'a', 1.5, 5), (2, 'b', 2.25, 6), (NULL, 'c', NULL, NULL)",
  "DELETE FROM t WHERE id = 3",
  "CREATE TABLE item (t_id INT, CONSTRAINT item_t FOREIGN KEY (t_id) REFERENCES t (id) ON DELETE CASCADE)",
  "INSERT INTO item VALUES (1), (2)",
  "CREATE TABLE p (k VARCHAR(9), v INT NOT NULL, w INT)",
  "INSERT INTO p VALUES ('a', 1, 2), ('b', 2, 3)",
];

const QUESTIONS = {
  tables: "SHOW TABLES",
  t: "SELECT * FROM t",
  p: "SELECT * FROM p",
  item: "SELECT * FROM item",
  "columns of t": "SHOW COLUMNS FROM t",
  "columns of p": "SHOW COLUMNS FROM p",
  keys: `SELECT TABLE_NAME, INDEX_NAME, NON_UNIQUE, COLUMN_NAME FROM information_schema.STATISTICS
    WHERE TABLE_SCHEMA = 'altered' ORDER BY TABLE_NAME, LOWER(INDEX_NAME), SEQ_IN_INDEX`,
  references: `SELECT TABLE_NAME, CONSTRAINT_NAME, COLUMN_NAME, REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME
    FROM information_schema.KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = 'altered' AND REFERENCED_TABLE_NAME IS NOT NULL
    ORDER BY TABLE_NAME, CONSTRAINT_NAME, ORDINAL_POSITION`,
};

/** An error number, or the result rows with one string per row. */
export type Outcome = number | readonly string[];
export type State = Readonly<Record<string, Outcome>>;

/**
 * Normalizes MariaDB's output. Unlike current MySQL, MariaDB prints integer display widths. It also pads
 * decimals to the column's scale.
 */
function plain(value: string | null): string {
  if (value === null) return "NULL";
  if (/^-?\d+\.\d+$/.test(value)) return String(Number(value));
  return value.replace(/\b((?:big|medium|small|tiny)?int)\(\d+\)/g, "$1");
}

async function ask(client: PacketClient, sql: string): Promise<Outcome> {
  const response = await client.query(sql);
  if ("error" in response) return response.error;
  return "rows" in response ? response.rows.map((row) => row.map(plain).join(" | ")) : [];
}

/** The initial state for each client. The state is reused as long as the client's tables are unchanged. */
const fresh = new WeakMap<PacketClient, State>();

async function look(client: PacketClient): Promise<State> {
  const responses: Record<string, Outcome> = {};
  for (const [name, sql] of Object.entries(QUESTIONS)) responses[name] = await ask(client, sql);
  return responses;
}

/**
 * Runs statements and returns their outcomes and every resulting difference.
 * @param text statements separated by `;`
 */
export async function stateAfter(client: PacketClient, text: string): Promise<State> {
  if (!fresh.has(client)) await client.run(...SETUP);
  const before = fresh.get(client) ?? await look(client);
  const said: Outcome[] = [];
  for (const sql of text.split("; ")) said.push(await ask(client, sql));
  const after = Object.entries(await look(client)).filter(([name, value]) =>
    JSON.stringify(value) !== JSON.stringify(before[name])
  );
  if (after.length === 0 && !said.some((each) => Array.isArray(each))) fresh.set(client, before);
  else fresh.delete(client);
  return {
    said: said.map((each) => Array.isArray(each) ? "ok" : String(each)),
    ...Object.fromEntries(after),
  };
}
