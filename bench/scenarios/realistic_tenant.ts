/** The tenant of `schema_bench.ts`: 40 tables, 80 indexes, 4 triggers, 20 queries and 10 writes. */
import type { SqlStatement } from "../../net/client/mod.ts";

const TABLES =
  `account person project task comment invoice line payment product contact deal note event label file
  message channel team role invite webhook report board sprint goal form answer page template rule plan coupon refund
  address vendor expense budget shift asset audit`.split(/\s+/);
const PARENT: Readonly<Record<string, string>> = {
  task: "project",
  comment: "task",
  line: "invoice",
  payment: "invoice",
  deal: "contact",
  note: "deal",
};
const FILLED = TABLES.slice(0, 12);
export const ROWS = 20;
const SERIES = `WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})`;

/** The template. It lacks the last index, which each tenant adds. */
export const SCHEMA: readonly string[] = [
  ...TABLES.flatMap((table) => [
    `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, parent_id INTEGER NOT NULL REFERENCES ${
      PARENT[table] ?? "account"
    } (id),
  name TEXT NOT NULL, status TEXT NOT NULL DEFAULT 'open' CHECK (status IN ('open', 'done', 'archived')),
  amount INTEGER NOT NULL DEFAULT 0, body TEXT, meta TEXT NOT NULL DEFAULT '{}',
  created_at INTEGER NOT NULL DEFAULT (unixepoch()), updated_at INTEGER)`,
    `CREATE INDEX ${table}_parent ON ${table} (parent_id)`,
    `CREATE INDEX ${table}_status ON ${table} (status, created_at)`,
  ]).slice(0, -1),
  ...FILLED.map((table) => `${SERIES} INSERT INTO ${table} (id, parent_id, name, amount, body)
      SELECT i, (i + 3) / 4, 'template', i, hex(zeroblob(20)) FROM n`),
  "CREATE TRIGGER task_audit AFTER UPDATE OF status ON task BEGIN INSERT INTO audit (parent_id, name) VALUES (1, new.name); END",
  "CREATE TRIGGER line_total AFTER INSERT ON line BEGIN UPDATE invoice SET amount = amount + new.amount WHERE id = new.parent_id; END",
  "CREATE TRIGGER deal_touch AFTER UPDATE OF amount ON deal BEGIN UPDATE deal SET updated_at = unixepoch() WHERE id = new.id; END",
  "CREATE TRIGGER payment_keep BEFORE DELETE ON payment BEGIN SELECT RAISE(ABORT, 'payments are permanent'); END",
];

/** Each tenant gets its own rows and then one migration, so that root pages differ, as they do in production. */
export const personalize = (tenant: number): (string | SqlStatement)[] => [
  ...FILLED.map((table) => ({ sql: `UPDATE ${table} SET name = ?`, params: [`<${tenant}>`] })),
  {
    sql: "INSERT INTO file (parent_id, name, body) VALUES (1, 'logo', zeroblob(?))",
    params: [tenant % 23 * 4096],
  },
  "CREATE INDEX audit_status ON audit (status, created_at)",
];

export const READS: readonly string[] = [
  ...["account", "person", "project", "task", "invoice", "product", "contact", "deal"].map((table) =>
    `SELECT * FROM ${table} WHERE id = ?`
  ),
  ...["task", "comment", "line", "payment", "note"].map((table) =>
    `SELECT id, name, status, amount FROM ${table} WHERE parent_id = ? ORDER BY id LIMIT 4`
  ),
  ...["task", "line", "deal"].map((table) =>
    `SELECT c.id, c.name, p.name FROM ${table} c JOIN ${PARENT[table]} p ON p.id = c.parent_id WHERE c.id = ?`
  ),
  "SELECT id, name FROM project WHERE status = 'open' AND amount >= ? ORDER BY created_at DESC LIMIT 10",
  "SELECT max(name), count(*), sum(amount) FROM invoice WHERE parent_id = ?",
  "SELECT name, meta ->> 'theme' FROM person WHERE id = ?",
  "SELECT id, name FROM contact WHERE parent_id = ? AND lower(body) LIKE '%00%' LIMIT 5",
];

export const WRITES: readonly string[] = [
  ...["comment", "note", "event", "message", "line"].map((table) =>
    `INSERT INTO ${table} (parent_id, name, amount, body) VALUES (?1, ?2, 5, 'A short sentence.')`
  ),
  ...["product", "deal", "person"].map((table) =>
    `UPDATE ${table} SET amount = amount + 1, name = ?2 WHERE id = ?1`
  ),
  "UPDATE task SET status = CASE status WHEN 'open' THEN 'done' ELSE 'open' END, name = ?2 WHERE id = ?1",
  "INSERT INTO label (id, parent_id, name) VALUES (?1, 1, ?2) ON CONFLICT (id) DO UPDATE SET amount = amount + 1",
];
