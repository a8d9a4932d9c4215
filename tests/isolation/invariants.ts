/**
 * Applications whose final tables show whether their transactions ran as if one at a time. Each returns the rows
 * that break its invariant. Unlike the simulator's check, none is given the IDs or times that the server chose.
 */
import { connect } from "../../net/client/mod.ts";
import { type Application, firstValue, type Send, SqlFailure } from "./clients.ts";

type Invariant = (application: Application) => Promise<readonly unknown[]>;

const ROUNDS = 4;

/**
 * Runs a transaction several times on each client, with a new label each time. Some runs roll back, and another
 * client changes the schema meanwhile.
 * @returns the labels that committed, in ascending order
 */
async function overlap(
  application: Application,
  body: (send: Send, label: number) => Promise<unknown>,
): Promise<number[]> {
  const committed: number[] = [];
  const other = await application.connect();
  const changes = other.run(
    "CREATE TABLE unrelated (a INT)",
    "CREATE INDEX i ON unrelated (a)",
    "DROP TABLE unrelated",
  );
  await application.onEachClient(async (client, number) => {
    for (let round = 1; round <= ROUNDS; round++) {
      const [label, commits] = [number * ROUNDS + round, application.random.chance(0.85)];
      await application.transact(client, (send) => body(send, label), commits ? "COMMIT" : "ROLLBACK");
      if (commits) committed.push(label);
    }
  });
  await changes;
  return committed.sort((a, b) => a - b);
}

function lostOrAdded(committed: readonly number[], stored: readonly number[]): string[] {
  const labels = stored.toSorted((a, b) => a - b).join();
  return labels === committed.join() ? [] : [`committed ${committed}, but stored ${labels}`];
}

function ledger(deposit: (send: Send, amount: number) => Promise<unknown>): Invariant {
  return async (application) => {
    await application.admin.run(
      "CREATE TABLE ledger (id INT AUTO_INCREMENT PRIMARY KEY, amount INT, balance INT)",
      "INSERT INTO ledger (amount, balance) VALUES (0, 0)",
    );
    const committed = await overlap(application, deposit);
    const rows = await application.numbers("SELECT amount, balance FROM ledger ORDER BY id");
    const wrong = rows.filter(([amount, balance], at) => balance !== (rows[at - 1]?.[1] ?? 0) + amount!);
    return [...wrong, ...lostOrAdded(committed, rows.slice(1).map(([amount]) => amount!))];
  };
}

const LATEST_BALANCE = "SELECT l.balance FROM ledger l ORDER BY l.id DESC LIMIT 1";

const latestRow: Invariant = async (application) => {
  await application.admin.run(
    "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, label INT)",
    "CREATE TABLE item (order_id INT, label INT)",
  );
  const committed = await overlap(application, async (send, label) => {
    await send(`INSERT INTO orders (label) VALUES (${label})`);
    // This function makes half of the transactions continue under the write lock.
    if (label % 2 === 0) await send("SELECT RAND()");
    await send(`INSERT INTO item VALUES ((SELECT MAX(id) FROM orders), ${label})`);
  });
  const rows = await application.numbers(
    "SELECT i.label, o.label FROM item i LEFT JOIN orders o ON id = order_id",
  );
  return [
    ...rows.filter(([item, order]) => item !== order),
    ...lostOrAdded(committed, rows.map(([item]) => item!)),
  ];
};

const historyPeriods: Invariant = async (application) => {
  await application.admin.run(
    "CREATE TABLE price (id INT PRIMARY KEY, label INT)",
    "CREATE TABLE period (label INT, since DATETIME(6), ended DATETIME(6))",
    "INSERT INTO price VALUES (1, 0), (2, 0), (3, 0)",
    "INSERT INTO period VALUES (0, NOW(6), NULL)",
    `CREATE TRIGGER history AFTER UPDATE ON price FOR EACH ROW BEGIN
      UPDATE period SET ended = NOW(6) WHERE ended IS NULL; INSERT INTO period VALUES (NEW.label, NOW(6), NULL); END`,
  );
  const committed = await overlap(
    application,
    (send, label) => send(`UPDATE price SET label = ${label} WHERE id = ${1 + label % 3}`),
  );
  const labels = await application.numbers("SELECT label FROM period WHERE label > 0");
  const wrong = await application.admin.rows("SELECT * FROM period WHERE ended < since");
  return [...wrong, ...lostOrAdded(committed, labels.flat())];
};

const gaplessNumbers: Invariant = async (application) => {
  await application.admin.run(
    "CREATE TABLE invoice (id INT AUTO_INCREMENT PRIMARY KEY, number INT, label INT)",
  );
  const next = "SELECT COALESCE(MAX(i.number), 0) + 1 FROM invoice i";
  const committed = await overlap(application, async (send, label) => {
    const number = label % 2 === 0 ? firstValue(await send(next)) : `(${next})`;
    await send(`INSERT INTO invoice (number, label) VALUES (${number}, ${label})`);
  });
  const rows = await application.numbers("SELECT number, label FROM invoice ORDER BY number");
  const wrong = rows.filter(([number], at) => number !== at + 1);
  return [...wrong, ...lostOrAdded(committed, rows.map(([, label]) => label!))];
};

/** A plain insert that takes an earlier ID, but commits later, would be missing from every later balance. */
const mixedLedger: Invariant = async (application) => {
  await application.admin.run(
    "CREATE TABLE ledger (id INT AUTO_INCREMENT PRIMARY KEY, amount INT, balance INT)",
    "INSERT INTO ledger (amount, balance) VALUES (0, 0)",
  );
  await overlap(application, (send, label) =>
    send(
      label % 2 === 0
        ? `INSERT INTO ledger (amount, balance) VALUES (NULL, ${label * 1_000})`
        : `INSERT INTO ledger (amount, balance) VALUES (${label}, ${label} + (${LATEST_BALANCE}))`,
    ));
  const rows = await application.numbers("SELECT amount, balance FROM ledger ORDER BY id");
  return rows.filter(([amount, balance], at) => amount! > 0 && balance !== rows[at - 1]![1]! + amount!);
};

/** Whenever a row was stored, a later change of its column's type must have converted it. */
const changedColumn: Invariant = async (application) => {
  const { admin } = application;
  const wrong = [];
  for (
    const [table, from, to, value, stored] of [
      ["dates", "DATE", "DATETIME", "'2020-01-02'", "'2020-01-02 00:00:00'"],
      ["amounts", "DECIMAL(9, 4)", "DECIMAL(9, 2)", "1.2345", "1.23"],
    ]
  ) {
    await admin.run(`CREATE TABLE ${table} (label INT PRIMARY KEY, v ${from})`);
    let [count, alter]: [number, Promise<void> | undefined] = [0, undefined];
    await application.onEachClient(async (client, number) => {
      for (let round = 0; round < ROUNDS; round++) {
        const insert = async (send: Send) => {
          await send(`INSERT INTO ${table} VALUES (${number * ROUNDS + round}, ${value})`);
          if (++count === 10) alter = admin.run(`ALTER TABLE ${table} MODIFY v ${to}`);
        };
        await (number % 2 === 0 ? application.transact(client, insert) : insert(application.sender(client)));
      }
    });
    await alter;
    wrong.push(...await admin.rows(`SELECT * FROM ${table} WHERE v <> ${stored}`));
  }
  return wrong;
};

/** A row that was inserted before its database was replaced must not be in the new one. */
function replacedDatabase(prepare: (application: Application) => Promise<() => Promise<unknown>>): Invariant {
  return async (application) => {
    await application.admin.run("CREATE TABLE t (label INT)");
    const replace = await prepare(application);
    const clients = [await application.connect(), await application.connect()];
    for (const [label, client] of clients.entries()) {
      await client.run("BEGIN", `INSERT INTO t VALUES (${label})`);
    }
    await replace();
    for (const client of clients) {
      await application.sender(client)("COMMIT").catch((error) => {
        if (!(error instanceof SqlFailure)) throw error;
      });
    }
    return await application.admin.rows("SELECT * FROM t");
  };
}

export const INVARIANTS: Readonly<Record<string, Invariant>> = {
  running_balance: ledger((send, amount) =>
    send(`INSERT INTO ledger (amount, balance) VALUES (${amount}, ${amount} + (${LATEST_BALANCE}))`)
  ),
  balance_after_insert: ledger(async (send, amount) => {
    await send(`INSERT INTO ledger (amount) VALUES (${amount})`);
    await send(`UPDATE ledger SET balance =
      (SELECT s FROM (SELECT SUM(amount) AS s FROM ledger WHERE id <= LAST_INSERT_ID()) x) WHERE id = LAST_INSERT_ID()`);
  }),
  balance_from_client: ledger(async (send, amount) => {
    const balance = Number(firstValue(await send(LATEST_BALANCE))) + amount;
    await send(`INSERT INTO ledger (amount, balance) VALUES (${amount}, ${balance})`);
  }),
  mixed_ledger: mixedLedger,
  latest_row: latestRow,
  history_periods: historyPeriods,
  gapless_numbers: gaplessNumbers,
  changed_column: changedColumn,
  recreated_database: replacedDatabase((application) =>
    Promise.resolve(async () => {
      await application.admin.run(`DROP DATABASE ${application.name}`);
      await application.createDatabase();
      await application.admin.run("CREATE TABLE t (label INT)");
    })
  ),
  rolled_back_database: replacedDatabase(async ({ cluster, name }) => {
    const database = connect(cluster.nodes[0]!.url, { database: name });
    await database.branch("earlier");
    return () => database.rollback({ to: "earlier" });
  }),
};
