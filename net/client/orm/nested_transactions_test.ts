/** Tests overlapping nested transactions through Drizzle, on a node with a manual clock. */
import assert from "node:assert/strict";
import { sql } from "drizzle-orm";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import { drizzle, type WalraftDatabase, type WalraftTransaction } from "./drizzle.ts";
import { OuterReads } from "./outer_reads.ts";
import { READ_BYTES_MAX, TEXTS_MAX } from "./remembered_reads.ts";

const t = sqliteTable("t", { id: integer().primaryKey() });
const MINE = new Error("mine");

type Body = (orm: WalraftDatabase, sleep: (ms: number) => Promise<void>) => Promise<void>;

/** Runs `body`, and checks the rows that it leaves. */
function test(name: string, expected: readonly number[], body: Body): void {
  Deno.test(`nested transactions ${name}`, () =>
    ClientCluster.with(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)", async ({ db, runtime }) => {
      const orm = drizzle(db);
      await body(orm, (ms) => runtime.sleep(ms, NEVER_ABORTED));
      assert.deepEqual((await orm.select().from(t)).map(({ id }) => id), expected);
    }));
}

async function add(tx: WalraftTransaction, ...ids: number[]): Promise<void> {
  for (const id of ids) await tx.insert(t).values({ id });
}

const addNested = (tx: WalraftTransaction, ...ids: number[]) => tx.transaction((inner) => add(inner, ...ids));
const statuses = async (calls: Promise<unknown>[]) => (await Promise.allSettled(calls)).map((r) => r.status);

test("take turns, so that a failure undoes only its own rows", [1, 3, 11, 13], async (orm) => {
  for (const [base, rerun] of [[0, false], [10, true]] as const) {
    await orm.transaction(async (tx) => {
      const calls = [[1], [2, 1], [3]].map((ids) => addNested(tx, ...ids.map((id) => base + id)));
      assert.deepEqual(await statuses(calls), ["fulfilled", "rejected", "fulfilled"]);
    }, { rerun });
  }
});

test(
  "delay the writes of their parent, and keep those in order",
  [2],
  (orm, sleep) =>
    orm.transaction(async (tx) => {
      const failing = tx.transaction((inner) =>
        add(inner, 1).then(() => sleep(100)).then(() => add(inner, 1))
      );
      await sleep(10);
      const [write, read] = [tx.insert(t).values({ id: 2 }).execute(), tx.select().from(t).execute()];
      assert.deepEqual(await statuses([failing, write]), ["rejected", "fulfilled"]);
      assert.deepEqual(await read, [{ id: 2 }]);
    }),
);

test(
  "include what their callback runs through the outer handle",
  [1, 2],
  (orm) =>
    orm.transaction(async (tx) => {
      await tx.transaction(() => add(tx, 1).then(() => addNested(tx, 2)));
      const failing = tx.transaction(async () => {
        await add(tx, 3);
        await assert.rejects(addNested(tx, 4, 4));
        throw MINE;
      });
      await assert.rejects(failing, MINE);
    }),
);

test(
  "see the writes that their parent started together with them",
  [1, 2],
  (orm) =>
    orm.transaction(async (tx) => {
      const count = tx.transaction(async (inner) => await inner.$count(t));
      assert.deepEqual(await Promise.all([count, add(tx, 1)]), [1, undefined]);
      assert.deepEqual(await statuses([addNested(tx, 9, 9), add(tx, 2)]), ["rejected", "fulfilled"]);
    }),
);

test(
  "leave their handle usable for other code after a rollback",
  [1],
  (orm) =>
    orm.transaction(async (tx) => {
      let handle = tx;
      await assert.rejects(tx.transaction((inner) => add(handle = inner, 9, 9)));
      await add(handle, 1);
    }),
);

test("finish before their parent does", [1, 2, 3, 4], (orm) =>
  orm.transaction(async (tx) => {
    await tx.transaction((inner) =>
      Promise.all([addNested(inner, 9, 9), addNested(inner, 1, 2)]).catch(() => {})
    );
    await Promise.all([addNested(tx, 9, 9), addNested(tx, 3, 4)]).catch(() => {});
  }));

test("run nothing after their rollback", [5], (orm, sleep) =>
  orm.transaction(async (tx) => {
    let late: Promise<unknown>[] = [];
    const failing = tx.transaction(async (inner) => {
      const slow = inner.transaction((deep) => add(deep, 1).then(() => sleep(100)).then(() => add(deep, 2)));
      late = [slow, addNested(inner, 3), sleep(100).then(() => add(inner, 4))];
      await sleep(50);
      throw MINE;
    });
    await assert.rejects(failing, MINE);
    assert.deepEqual(await statuses(late), ["rejected", "rejected", "rejected"]);
    await add(tx, 5);
  }));

test("admit a write that they await, and then cannot roll back alone", [1], async (orm, sleep) => {
  const run = (id: number, end: () => void) =>
    orm.transaction(async (tx) => {
      const write = sleep(10).then(() => add(tx, id));
      await tx.transaction(() => write.then(end)).catch(() => {});
    });
  await run(1, () => {});
  await assert.rejects(run(2, () => assert.fail()), /would also undo/);
});

test("fail if they never get their turn", [], async (orm, sleep) => {
  const starved = orm.transaction(async (tx) => {
    const busy = tx.transaction(async (inner) => {
      for (;;) await inner.$count(t).then(() => sleep(1));
    });
    busy.catch(() => {});
    await addNested(tx, 1);
  }, { timeoutMs: 200 });
  await assert.rejects(starved, { code: "timeout", message: /another nested transaction/ });
});

const SHORT = { timeoutMs: 2_000 };

test(
  "join an idle sibling, which may be awaiting any of them",
  [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
  (orm) =>
    orm.transaction(async (tx) => {
      // Each awaits the next, and the last one awaits a sibling that starts only after they have joined.
      const chain: Promise<void>[] = [1, 2, 3, 4, 5, 6, 7, 8].map((id) =>
        tx.transaction(async (inner) => {
          await add(inner, id);
          await (chain[id] ?? addNested(inner, 9));
        })
      );
      await Promise.all([...chain, tx.transaction((inner) => chain[0]!.then(() => addNested(inner, 10)))]);
    }, SHORT),
);

test(
  "keep their own savepoints while a sibling is idle for most of the timeout",
  [1],
  (orm, sleep) =>
    orm.transaction(async (tx) => {
      const slow = tx.transaction((inner) => sleep(1_600).then(() => add(inner, 1)));
      assert.deepEqual(await statuses([slow, addNested(tx, 2, 2)]), ["fulfilled", "rejected"]);
    }, SHORT),
);

test(
  "do not join a sibling that only their parent's write has joined",
  [1],
  (orm, sleep) =>
    orm.transaction(async (tx) => {
      const slow = tx.transaction(() => sleep(3_000));
      await sleep(100).then(() => add(tx, 1));
      assert.deepEqual(await statuses([slow, addNested(tx, 2, 2)]), ["fulfilled", "rejected"]);
    }),
);

test(
  "join an idle sibling even while their parent keeps reading",
  [1],
  (orm, sleep) =>
    orm.transaction(async (tx) => {
      const first = tx.transaction(() => second);
      const second: Promise<void> = addNested(tx, 1);
      while (await tx.$count(t) === 0) await sleep(50);
      await first;
    }, SHORT),
);

test("fail the transaction if one that shares a savepoint rolls back", [], async (orm) => {
  for (const [own, joined] of [[[1, 1], [2]], [[1], [2, 2]]]) {
    const shared = orm.transaction(async (tx) => {
      const first = tx.transaction((inner) => second.then(() => add(inner, ...own!)));
      const second: Promise<void> = addNested(tx, ...joined!).catch(() => {});
      await statuses([first, second]);
    }, SHORT);
    await assert.rejects(shared, /would also undo/);
  }
});

/** Runs `during` while a nested transaction has run `before`, and then rolls that back. */
async function whileUndecided(
  tx: WalraftTransaction,
  before: (inner: WalraftTransaction) => Promise<unknown>,
  during: () => Promise<unknown>,
): Promise<void> {
  const [written, read] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const nested = tx.transaction(async (inner) => {
    await before(inner);
    written.resolve();
    await read.promise;
    throw MINE;
  });
  await written.promise.then(during).finally(read.resolve);
  await assert.rejects(nested, MINE);
}

test("fail the transaction if their parent has read a change that they undo", [], async (orm) => {
  const readAs = (text: string) => (tx: WalraftTransaction) => tx.all(sql.raw(text)).catch(() => {});
  const reads = [
    "SELECT id FROM t",
    "SELECT count(*) FROM t",
    "SELECT CAST(count(*) AS BLOB) FROM t",
    "SELECT 1 WHERE NOT EXISTS (SELECT * FROM t)",
    "SELECT json(iif(count(*), 'invalid', '1')) FROM t",
  ].map(readAs);
  for (const read of reads) {
    const writes = [
      (inner: WalraftTransaction) => add(inner, 1),
      (inner: WalraftTransaction) => addNested(inner, 1),
    ];
    for (const write of writes) {
      const outer = orm.transaction((tx) => whileUndecided(tx, write, () => read(tx)).then(() => add(tx, 2)));
      await assert.rejects(outer, (error: Error) => /its parent had read/.test(String(error.cause)));
    }
  }
  const deep = orm.transaction((tx) => {
    const asked = Promise.withResolvers<void>();
    const count = asked.promise.then(() => tx.$count(t));
    return tx.transaction((inner) =>
      whileUndecided(inner, (deep) => add(deep, 1), () => (asked.resolve(), count))
    );
  });
  await assert.rejects(deep, /its parent had read its changes with "select count/);
});

test(
  "roll back alone if their parent's reads do not depend on them",
  [5],
  (orm) =>
    orm.transaction(async (tx) => {
      await whileUndecided(tx, (inner) => inner.$count(t), () => tx.all(sql`SELECT random()`));
      await whileUndecided(tx, (inner) => add(inner, 1).then(() => inner.$count(t)), async () => {
        const [[blob]] = await tx.values<[Uint8Array]>(
          sql`SELECT x'0102', 1 << 60 FROM (SELECT count(*) FROM t WHERE id = 2)`,
        ) as [[Uint8Array]];
        blob.fill(0);
        await assert.rejects(tx.all(sql`SELECT * FROM missing`));
      });
      await add(tx, 5);
    }),
);

type Write = (inner: WalraftTransaction) => Promise<unknown>;

const RELATED_TABLES = [
  "CREATE TABLE other (x)",
  "INSERT INTO other VALUES (1)",
  "CREATE VIEW other_view AS SELECT x FROM other",
  "CREATE VIEW t_view AS SELECT id FROM t",
  "CREATE TEMP VIEW outer_view AS SELECT * FROM t_view",
  'CREATE TABLE "Audit Log" (id INTEGER PRIMARY KEY AUTOINCREMENT)',
  "CREATE TABLE child (id REFERENCES [audit log] ON DELETE CASCADE)",
  "CREATE VIRTUAL TABLE words USING fts5(body)",
  "CREATE VIRTUAL TABLE outside USING fts5(id, content=t_view, content_rowid=id)",
  `CREATE TRIGGER noted AFTER INSERT ON T BEGIN
     DELETE FROM "audit log"; INSERT INTO words VALUES ('a');
   END`,
];

/** Returns whether the transaction can continue after it has read random values during a write that is undone. */
async function survivesRandomRead(
  orm: WalraftDatabase,
  from: string,
  write: Write = (inner) => add(inner, 1),
) {
  const error = await orm.transaction(async (tx) => {
    for (const statement of RELATED_TABLES) await tx.run(sql.raw(statement));
    await whileUndecided(tx, write, () => tx.all(sql.raw(`SELECT random(), count(*) ${from}`)));
    await add(tx, 2);
    throw MINE;
  }).catch((error) => error);
  if (error !== MINE) assert.match(String(error.cause), /its parent had read/);
  return error === MINE;
}

test(
  "roll back alone after their parent's random read of tables that they cannot change",
  [],
  async (orm) => {
    for (
      const from of ["", "FROM other", "FROM main.OTHER_VIEW", "FROM (WITH c AS (SELECT 1) SELECT * FROM c)"]
    ) {
      assert.ok(await survivesRandomRead(orm, from), from);
    }
    assert.ok(await survivesRandomRead(orm, "", (inner) => inner.run(sql`DROP TABLE other`)));
    const repeated: Write = (inner) =>
      Promise.all(Array.from({ length: TEXTS_MAX + 1 }, (_, id) => add(inner, id)));
    assert.ok(await survivesRandomRead(orm, "FROM other", repeated));
  },
);

test(
  "fail the transaction after their parent's random read of tables that they can change",
  [],
  async (orm) => {
    const reached = ["t", "'t'", "outer_view", "`audit LOG`", "child", "words", "words_content", "outside"];
    const internal = ["sqlite_sequence", "sqlite_schema", "pragma_page_count"];
    for (const table of [...reached, ...internal, "other WHERE x IN t"]) {
      assert.ok(!await survivesRandomRead(orm, `FROM ${table}`), table);
    }
    const many = (count: number): Write => async (inner) => {
      for (let id = 0; id < count; id++) await inner.run(sql.raw(`DELETE FROM t WHERE id = ${id}`));
    };
    const writes: Write[] = [
      (inner) => inner.run(sql`CREATE TABLE fresh (x)`),
      (inner) => add(inner, 1).then(() => inner.transaction((deep) => deep.run(sql`DELETE FROM other`))),
      many(TEXTS_MAX + 1),
    ];
    for (const write of writes) assert.ok(!await survivesRandomRead(orm, "FROM other", write), String(write));
  },
);

test("roll back alone after thousands of their parent's reads", [2], async (orm) => {
  await orm.transaction(async (tx) => {
    const read = () => Promise.all(Array.from({ length: 2_000 }, (_, n) => tx.all(sql`SELECT ${n}`)));
    await whileUndecided(tx, (inner) => add(inner, 1), read);
    await add(tx, 2);
  });
});

const SCHEMA = ["t", "other"].map((
  name,
) => ({ type: "table", name, target: name, sql: "", isVirtual: 0 } as const));

/** Rolls back `write` after these reads, whose results always differ. */
async function checkReads(write: string, texts: readonly string[]): Promise<void> {
  const reads = new OuterReads(() => Promise.resolve(SCHEMA));
  reads.noteWrite(write);
  let count = 0;
  const run = () => Promise.resolve({ columns: ["n"], rows: [{ n: count++ }] } as never);
  for (const sql of texts) await OuterReads.run({ sql, params: [], run }, run, [reads]);
  assert.ok(reads.bytes <= READ_BYTES_MAX);
  await reads.requireUnchanged(MINE);
}

Deno.test("nested transactions count every table as changed once their writes are too long to remember", async () => {
  const check = (comment: string) =>
    checkReads(`DELETE FROM t -- ${comment}`, ["SELECT random() FROM other"]);
  await check("short");
  await assert.rejects(check("x".repeat(READ_BYTES_MAX)), /its parent had read/);
});

Deno.test("nested transactions remember a limited number of small reads of the tables that they change", async () => {
  const reads = (table: string) =>
    Array.from({ length: 70_000 }, (_, n) => `SELECT ${n % 2_000} FROM ${table}`);
  await assert.rejects(checkReads("DELETE FROM t", reads("t")), /too much/);
  await checkReads("DELETE FROM t", reads("other"));
});

Deno.test("nested transactions count a read's text and parameters toward the limit", async () => {
  const reads = new OuterReads(() => Promise.resolve(SCHEMA));
  reads.noteWrite("DELETE FROM t");
  const run = () => Promise.resolve({ columns: [], rows: [] } as never);
  await OuterReads.run({ sql: "SELECT ? FROM t", params: ["x".repeat(READ_BYTES_MAX)], run }, run, [reads]);
  await assert.rejects(reads.requireUnchanged(MINE), /too much/);
});

const readMost = (tx: WalraftTransaction, table: string) =>
  tx.all(sql.raw(`SELECT zeroblob(${READ_BYTES_MAX / 2 + 1}) FROM (SELECT count(*) FROM ${table})`));

test(
  "fail the transaction at their rollback if their parent has read too much of their tables to check",
  [1, 2],
  async (orm) => {
    await orm.run(sql`CREATE TABLE other (x)`);
    const rollBackAfter = (...tables: string[]) =>
      orm.transaction(async (tx) => {
        const read = () => Promise.all(tables.map((table) => readMost(tx, table)));
        await whileUndecided(tx, (inner) => add(inner, 1), read);
        await add(tx, 2);
      });
    await assert.rejects(rollBackAfter("t", "t"), (error: Error) => /too much/.test(String(error.cause)));
    await rollBackAfter("other", "t", "other");
    await orm.transaction(async (tx) => {
      const written = Promise.withResolvers<void>();
      const reads = written.promise.then(() => readMost(tx, "t")).then(() => readMost(tx, "t"));
      await tx.transaction((inner) => add(inner, 1).then(written.resolve).then(() => reads));
    });
  },
);

test("fail the transaction if they cannot be rolled back", [], async (orm) => {
  const outer = orm.transaction(async (tx) => {
    const nested = tx.transaction(async (inner) => {
      await add(inner, 1);
      await inner.run(sql`RELEASE _walraft_nested_1`);
      throw MINE;
    });
    await assert.rejects(nested, MINE);
  });
  await assert.rejects(outer, (error: Error) => /no such savepoint/.test(String(error.cause)));
});

test("keep the error that rolled back the whole transaction", [], async (orm) => {
  const nested = (tx: WalraftTransaction) =>
    tx.transaction((inner) => inner.run(sql`INSERT OR ROLLBACK INTO t VALUES (1), (1)`));
  await assert.rejects(orm.transaction(nested), (error: Error) => /UNIQUE/.test(String(error.cause)));
  await assert.rejects(orm.transaction((tx) => nested(tx).catch(() => {})));
});

test("leave no savepoint that could hide one of the application", [], async (orm) => {
  for (const name of ["sp0", "write_lock", "_walraft_nested_1"].map(sql.raw)) {
    await orm.transaction(async (tx) => {
      await assert.rejects(tx.run(sql`RELEASE ${name}`));
      await tx.run(sql`SAVEPOINT ${name}`);
      await add(tx, 1);
      await assert.rejects(addNested(tx, 2, 2));
      await tx.run(sql`ROLLBACK TO ${name}`);
    }, { rerun: true, behavior: "immediate" });
  }
});
