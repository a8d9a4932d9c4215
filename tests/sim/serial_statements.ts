/** The schema and the random statements of the serializability check. */
import type { SeededRandom } from "../support/seeded_random.ts";
import type { SerialPlan } from "./swarm.ts";

/** What the cluster was free to choose when it ran a statement. The serial run must make the same choices. */
export interface Choices {
  /** Returns the rowid for one of the statement's rows as SQL, or NULL to let SQLite choose. */
  readonly rowidOf: (row: number) => string;
  /** The first value that the statement returned. */
  readonly returned: unknown;
}

export interface SerialStatement {
  readonly sql: string;
  readonly parameters: readonly number[];
  /** The statement for the serial run, if it differs from `sql`. */
  readonly withChoices?: (choices: Choices) => string;
  /** Set if the cluster may reserve rowids for the statement. `value` identifies its last row. */
  readonly inserts?: { readonly table: string; readonly rowCount: number; readonly value: number };
  /** Whether the query stands for a `SELECT … FOR UPDATE`. */
  readonly isLocking?: true;
}

export const TABLES = [
  "commits",
  "inserts",
  "accounts",
  "audit",
  "orders",
  "lines",
  "tags",
  "notes",
] as const;

/** Appends to `commits`. A trigger chooses the position, so the statement causes no waits or conflicts. */
function mark(label: string): string {
  return `INSERT INTO marks VALUES (${label})`;
}

/**
 * `commits` records the commit order, and `inserts` the rowids that were committed. A single statement cannot append to
 * `commits`, so it passes its label to a trigger, as a negative `value`.
 */
export function schemaOf({ accounts, hasAutoincrementTags, hasFees }: SerialPlan): string[] {
  const logging = (table: string): string[] => [
    `CREATE TRIGGER ${table}_log AFTER INSERT ON ${table} BEGIN
      INSERT INTO inserts VALUES ('${table}', NEW.id, NEW.value); END`,
    ...["INSERT", "UPDATE"].map((
      event,
    ) => `CREATE TRIGGER ${table}_mark_${event} AFTER ${event} ${
      event === "UPDATE" ? "OF value" : ""
    } ON ${table}
        WHEN NEW.value < 0 BEGIN ${mark("-NEW.value")}; END`),
  ];
  return [
    "CREATE TABLE commits (position INTEGER PRIMARY KEY, label)",
    "CREATE VIEW marks AS SELECT label FROM commits",
    "CREATE TRIGGER marked INSTEAD OF INSERT ON marks BEGIN INSERT INTO commits (label) VALUES (NEW.label); END",
    "CREATE TABLE inserts (name, id, value)",
    "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance CHECK (balance >= 0), stamp)",
    "CREATE TABLE audit (id INTEGER PRIMARY KEY, account, change)",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, account REFERENCES accounts ON DELETE CASCADE, value)",
    "CREATE TABLE lines (id INTEGER PRIMARY KEY, parent REFERENCES orders ON DELETE CASCADE, value)",
    `CREATE TABLE tags (
      id INTEGER PRIMARY KEY ${
        hasAutoincrementTags ? "AUTOINCREMENT" : ""
      }, name UNIQUE, value, uses DEFAULT 1)`,
    "CREATE TABLE notes (account REFERENCES accounts DEFERRABLE INITIALLY DEFERRED, value)",
    "CREATE VIEW totals AS SELECT account, count(*) AS n FROM lines JOIN orders ON orders.id = parent GROUP BY 1",
    `CREATE TRIGGER audited AFTER UPDATE OF balance ON accounts BEGIN
      INSERT INTO audit (account, change) VALUES (NEW.id, NEW.balance - OLD.balance); END`,
    "CREATE VIEW new_orders AS SELECT account, value FROM orders",
    `CREATE TRIGGER ordered INSTEAD OF INSERT ON new_orders BEGIN
      INSERT INTO orders (account, value) VALUES (NEW.account, NEW.value); END`,
    ...hasFees ? [FEE_TRIGGER] : [],
    ...logging("orders"),
    ...logging("tags"),
    `WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${accounts})
      INSERT INTO accounts (id, balance) SELECT n, 100 FROM c`,
  ];
}

const FEE_TRIGGER = `CREATE TRIGGER IF NOT EXISTS fee AFTER UPDATE OF balance ON accounts
  WHEN OLD.balance - NEW.balance > 30 BEGIN INSERT INTO orders (account, value) VALUES (NEW.id, 0); END`;

export function plain(sql: string, ...parameters: number[]): SerialStatement {
  return { sql, parameters };
}

export function marker(label: number): SerialStatement {
  return plain(mark("?"), label);
}

/** Returns the number of commits that the transaction sees. */
export const POSITION = plain("SELECT count(*) FROM commits");
export const COUNTERS = plain("SELECT changes(), last_insert_rowid(), total_changes()");
/** Resolves every deferred foreign key violation. */
export const REPAIR = plain("DELETE FROM notes WHERE account NOT IN (SELECT id FROM accounts)");

/** Replaces the parameters with literals. */
export function withLiterals(sql: string, parameters: readonly number[]): string {
  let next = 0;
  return sql.replaceAll("?", () => `(${parameters[next++]})`);
}

/** The random inputs of a statement. */
export interface Inputs {
  readonly random: SeededRandom;
  /** Returns an account's ID. Occasionally the account does not exist. */
  readonly key: () => number;
  /** Returns a value that is unique in the run. */
  readonly value: () => number;
}

type Template = (inputs: Inputs) => SerialStatement;

/** @param rows each row has a number or an SQL expression for `column`, and a value */
function insert(
  verb: string,
  table: string,
  column: string,
  rows: readonly (readonly [number | string, number])[],
  clause = "",
): SerialStatement {
  const text = (rowid: string, rowidOf: (row: number) => string): string => {
    const values = rows.map(([first], row) =>
      `(${rowidOf(row)}${typeof first === "string" ? first : "?"}, ?)`
    );
    return `${verb} INTO ${table} (${rowid}${column}, value) VALUES ${values.join(", ")} ${clause}`;
  };
  return {
    sql: text("", () => ""),
    parameters: rows.flat().filter((each) => typeof each === "number"),
    withChoices: ({ rowidOf }) => text("rowid, ", (row) => `${rowidOf(row)}, `),
    inserts: { table, rowCount: rows.length, value: rows.at(-1)![1] },
  };
}

function copyAccount(account: number, value: number): SerialStatement {
  const text = (column: string, rowid: string): string =>
    `INSERT INTO orders (${column}account, value) SELECT ${rowid}id, ? FROM accounts WHERE id = ?`;
  return {
    ...plain(text("", ""), value, account),
    withChoices: ({ rowidOf }) => text("rowid, ", `${rowidOf(0)}, `),
    inserts: { table: "orders", rowCount: 1, value },
  };
}

/** Stores a value that differs in the serial run unless it is given. */
function stamp(expression: string): Template {
  const text = (value: unknown): string =>
    `UPDATE accounts SET stamp = ${value} WHERE id = ? RETURNING stamp`;
  return ({ key }) => ({
    ...plain(text(expression), key()),
    withChoices: ({ returned }) => text(returned ?? 0),
  });
}

const UPSERT = "ON CONFLICT (name) DO UPDATE SET uses = uses + 1, value = excluded.value";
const LAST_ORDER = "(SELECT max(id) FROM orders)";

/** Writes that append to `commits` if their value is negative. */
export const MARKING: readonly Template[] = [
  ({ key, value }) => insert("INSERT", "orders", "account", [[key(), value()]]),
  ({ key, value }) => insert("INSERT", "orders", "account", [[key(), value()]], "RETURNING id"),
  ({ key, value }) => insert("INSERT", "tags", "name", [[key(), value()]], UPSERT),
  ({ key, value }) => insert("REPLACE", "tags", "name", [[key(), value()]]),
];

const ORDERS: readonly Template[] = [
  ({ key, value }) => insert("INSERT", "orders", "account", [[key(), value()], [key(), value()]]),
  ({ key, value }) => copyAccount(key(), value()),
];

/** Uses up IDs that a concurrent transaction may have reserved, and leaves no row that it could collide with. */
export function churn(inputs: Inputs): SerialStatement[] {
  const { random, key, value } = inputs;
  const insert = random.chance(0.7)
    ? plain("INSERT INTO new_orders VALUES (?, ?)", key(), value())
    : random.pick(ORDERS)(inputs);
  return [insert, plain(`DELETE FROM orders WHERE id > ${LAST_ORDER} - 2`)];
}

/** Statements whose choices are stored in the database, so that they can be repeated even if the response is lost. */
export const RECOVERABLE: readonly Template[] = [
  ...MARKING,
  ...ORDERS,
  ({ key, value }) => insert("INSERT OR IGNORE", "tags", "name", [[key(), value()]]),
  ({ key, value }) => insert("INSERT", "tags", "name", [[key(), value()]], `${UPSERT} RETURNING id, uses`),
  () => plain(`DELETE FROM orders WHERE id = ${LAST_ORDER}`),
  ({ key }) => plain("INSERT INTO accounts (id, balance) VALUES (?, 100) ON CONFLICT DO NOTHING", key()),
  ({ key, random }) =>
    plain("UPDATE accounts SET balance = balance + ? WHERE id = ?", random.integer(-60, 60), key()),
  ({ key }) => plain("UPDATE accounts SET balance = balance + 5 WHERE id = ? RETURNING balance", key()),
  ({ key }) => plain("UPDATE accounts SET balance = balance - 40 WHERE id = ? AND balance >= 40", key()),
  ({ key }) => plain("DELETE FROM orders WHERE account = ?", key()),
  ({ key }) => plain("DELETE FROM tags WHERE name = ?", key()),
  ({ key }) => plain("SELECT balance, stamp FROM accounts WHERE id = ?", key()),
  ({ key }) => plain("SELECT id, value FROM orders WHERE account = ? ORDER BY id", key()),
];

/** The statements of interactive transactions that can stay concurrent, unless they fail. */
export const INTERACTIVE: readonly Template[] = [
  ...RECOVERABLE,
  ({ value }) =>
    insert("INSERT", "lines", "parent", [[
      "(SELECT id FROM orders WHERE id = last_insert_rowid())",
      value(),
    ]]),
  ({ value }) => insert("INSERT", "lines", "parent", [[LAST_ORDER, value()]]),
  ({ key, value }) => insert("INSERT", "notes", "account", [[key(), value()]]),
  ({ key, value }) => insert("INSERT", "tags", "name", [[key(), value()]]),
  ({ key }) => plain("DELETE FROM accounts WHERE id = ? AND balance < 100", key()),
  ({ key }) => plain("DELETE FROM notes WHERE account = ?", key()),
  () => plain("DELETE FROM lines"),
  ({ key }) => plain("UPDATE accounts SET stamp = changes() WHERE id = ?", key()),
  stamp("CAST(unixepoch('subsec') * 1000 AS INTEGER)"),
  ({ key }) => ({ ...plain("SELECT balance FROM accounts WHERE id = ?", key()), isLocking: true }),
  ({ key }) => plain("SELECT n FROM totals WHERE account = ?", key()),
  ({ key }) => plain("SELECT sum(change) FROM audit WHERE account = ?", key()),
  ({ key }) => plain("SELECT id, uses FROM tags WHERE name = ?", key()),
  ({ key }) => plain("SELECT rowid, value FROM notes WHERE account = ? ORDER BY 1", key()),
  () => COUNTERS,
];

/** Statements that can run on the main thread. */
export const INLINE: readonly Template[] = [
  ({ key }) => plain("SELECT balance, upper(stamp) FROM accounts WHERE id = ?", key()),
  ({ key }) => plain("UPDATE accounts SET stamp = ifnull(stamp, 0) + 1 WHERE id = ? RETURNING stamp", key()),
  ({ key, value }) => insert("INSERT", "notes", "account", [[key(), value()]]),
  ({ key }) => plain("SELECT count(*) FROM notes WHERE account = ?", key()),
  ({ key }) => plain("UPDATE accounts SET balance = json_array(balance) ->> 0 + 1 WHERE id = ?", key()),
];

/** Statements that make a concurrent transaction take the write lock. */
export const LOCKING: readonly Template[] = [
  stamp("random() % 1000"),
  ({ key }) => plain("UPDATE accounts SET balance = -1 WHERE id = ?", key()),
  ({ random }) => plain(random.pick([FEE_TRIGGER, "DROP TRIGGER IF EXISTS fee"])),
  ({ random }) =>
    plain(
      random.pick(["CREATE INDEX IF NOT EXISTS owner ON orders (account)", "DROP INDEX IF EXISTS owner"]),
    ),
];
