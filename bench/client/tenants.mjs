// The application of `tenant_workloads.ts`. It runs one job for each line of its input, with the installed client.
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "walraft";

// A tenant has 30 tables and 61 indexes, as an ORM would create them.
const TABLES =
  `user team project issue comment label milestone attachment customer order item invoice payment product
  price contact campaign email folder document revision share session device notification webhook delivery setting
  activity tag`.split(/\s+/);
const tableOf = (
  name,
  i,
) => `CREATE TABLE "${name}" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "public_id" text NOT NULL, "owner_id" integer,
  "title" text NOT NULL, "state" text DEFAULT 'new' NOT NULL, "quantity" integer DEFAULT 0 NOT NULL, "notes" text,
  "created_at" integer DEFAULT (unixepoch()) NOT NULL, "updated_at" integer,
  FOREIGN KEY ("owner_id") REFERENCES "${
    TABLES[i % 3 && i - 1]
  }"("id") ON UPDATE no action ON DELETE cascade);
  CREATE UNIQUE INDEX "${name}_public_id_unique" ON "${name}" ("public_id");
  CREATE INDEX "${name}_owner_idx" ON "${name}" ("owner_id", "created_at");`;
const series = (count) => `WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;
const rowsOf = (name) =>
  `${
    series(20)
  } INSERT INTO "${name}" (public_id, owner_id, title) SELECT 'seed' || i, 1 + i / 4, 'Title ' || i FROM n;`;
const MIGRATIONS = [
  [...TABLES.map(tableOf), ...TABLES.slice(0, 10).map(rowsOf)].join("\n"),
  `ALTER TABLE "issue" ADD "priority" integer DEFAULT 0 NOT NULL; CREATE INDEX "issue_state_idx" ON "issue" ("state");`,
];
const COLUMNS =
  `"id", "public_id", "owner_id", "title", "state", "quantity", "notes", "created_at", "updated_at"`;
/** An overload starts no more calls than this, so that the application's memory stays bounded. */
const OPEN_CALLS_MAX = 4_000;

const below = (count) => Math.floor(Math.random() * count);
const together = (count, work) => Promise.all(Array.from({ length: count }, work));

function read(db) {
  const filter = below(2) ? `"id" = ?` : `"owner_id" = ? order by "created_at" desc limit 4`;
  return db.query(`select ${COLUMNS} from "${TABLES[below(10)]}" where ${filter}`, [1 + below(5)]);
}

function write(db) {
  const [table, id] = [TABLES[3 + below(5)], 1 + below(20)];
  if (below(2)) return db.execute(`update "${table}" set "quantity" = "quantity" + 1 where "id" = ?`, [id]);
  const sql =
    `insert into "${table}" ("public_id", "owner_id", "title") values (?, ?, 'A title') returning "id"`;
  return db.execute(sql, [crypto.randomUUID(), id]);
}

const WORKLOADS = {
  reads: read,
  writes: write,
  transactions: (db) => db.transaction(async (tx) => [await read(tx), await write(tx), await write(tx)]),
};

const SEARCH = "SELECT count(*) FROM t WHERE v LIKE '%123%'";
/** What a busy tenant repeats next to another tenant's scans. */
const NEIGHBORS = {
  "scans": () => SEARCH,
  "scans of 1,100 characters": () => SEARCH.padEnd(1_100),
  "scans with literals": () => `${SEARCH} AND v <> '${Math.random()}'`,
  "slow queries": () => "SELECT count(*) FROM t x, t y, t z WHERE x.v < y.v AND y.v < z.v",
};

/** Returns a function that picks a tenant. With `isZipf`, tenant i gets a share of about 1 / i. */
function tenantsOf({ url, tenants, isZipf }, options) {
  const client = connect(url, options);
  const databases = Array.from({ length: tenants }, (_, i) => client.database(`tenant-${i}`));
  return () => databases[isZipf ? Math.floor((tenants + 1) ** Math.random()) - 1 : below(tenants)];
}

const JOBS = {
  async create({ url, tenants }) {
    const client = connect(url);
    await client.database("template").migrate(MIGRATIONS.slice(0, 1));
    let next = 0;
    await together(8, async () => {
      for (let i = next++; i < tenants; i = next++) {
        await client.createDatabase(`tenant-${i}`, { from: "template" });
        // Tenants differ in size, so the next migration gives them different root pages.
        await client.database(`tenant-${i}`).execute("UPDATE attachment SET notes = zeroblob(?)", [
          i % 13 * 4096,
        ]);
      }
    });
    for (const { error } of await client.migrateAll("tenant-*", MIGRATIONS)) if (error) throw error;
    for (const name of ["busy", "quiet"]) {
      const fill = `${series(20_000)} INSERT INTO t SELECT hex(randomblob(8)) FROM n`;
      await client.database(name).batch(["CREATE TABLE t (v)", fill]);
    }
    return { count: tenants };
  },

  /** Keeps a number of calls in progress. */
  async repeat(job) {
    const [pick, endMs] = [tenantsOf(job), performance.now() + job.ms];
    let count = 0;
    await together(job.calls, async () => {
      for (; performance.now() < endMs; count++) await WORKLOADS[job.workload](pick());
    });
    return { count };
  },

  /** Starts writes on a schedule for twice the time, and counts those that succeed in the second half. */
  async overload(job) {
    const pick = tenantsOf(job, { timeoutMs: 1_000, ...job.hasRetries ? {} : { attemptsMax: 1 } });
    const startMs = performance.now();
    const elapsedMs = () => performance.now() - startMs;
    let [sent, open, count] = [0, 0, 0];
    const onWritten = () => count += Number(elapsedMs() > job.ms && elapsedMs() <= 2 * job.ms);
    for (; elapsedMs() < 2 * job.ms; await sleep(5)) {
      for (const due = elapsedMs() * job.perSecond / 1_000; sent < due; sent++) {
        if (open >= OPEN_CALLS_MAX) continue;
        open++;
        write(pick()).then(onWritten, () => {}).finally(() => open--);
      }
    }
    while (open > 0) await sleep(50);
    return { count };
  },

  /** Repeats one tenant's scan while twenty callers keep another tenant busy. */
  async scan({ url, neighbor, ms }) {
    const [busy, quiet] = ["busy", "quiet"].map((name) => connect(url).database(name));
    const scan = () => quiet.query("SELECT max(v) FROM t");
    for (let i = 0; i < 20; i++) await scan();
    const signal = AbortSignal.timeout(ms);
    const load = together(20, async () => {
      while (!signal.aborted) await busy.query(NEIGHBORS[neighbor](), [], { signal }).catch(() => {});
    });
    let [count, longestMs] = [0, 0];
    for (; !signal.aborted; count++) {
      const startMs = performance.now();
      await scan();
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
    await load;
    return { count, longestMs };
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const job = JSON.parse(line);
  console.log(JSON.stringify(await JOBS[job.kind](job)));
}
process.exit();
