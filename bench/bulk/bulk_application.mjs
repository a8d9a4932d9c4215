/**
 * The application of `bulk_workloads.ts`, which runs in Node.js. It reads one job per line, and prints a line when
 * the job is done. The first job connects and prepares the data, and the second is the measured work.
 */
import { strictEqual } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

const BATCH_ROWS = 500;
const BLOB_BYTES = 1024 * 1024;

const DRIVERS = {
  async libsql(url) {
    const db = (await import("@libsql/client/http")).createClient({ url: `${url}/v1/databases/main/` });
    const sql = "INSERT INTO ticket VALUES (?, ?, ?, ?, ?, ?, ?, ?)";
    return {
      run: (text) => db.execute(text),
      insert: (rows) => db.batch(rows.map((row) => ({ sql, args: Object.values(row) })), "write"),
    };
  },
  async walraft(url) {
    const db = (await import("walraft")).connect(url, { database: "main" });
    return {
      run: (text) => db.execute(text),
      put: (id, data) => db.execute("INSERT INTO file VALUES (?, ?)", [id, data]),
      get: (id) => db.first("SELECT data FROM file WHERE id = ?", [id]),
    };
  },
  async postgres(url) {
    const sql = (await import("postgres")).default(url, { max: 1 });
    return {
      run: (text) => sql.unsafe(text.replace("BLOB", "BYTEA")),
      insert: (rows) => sql`INSERT INTO ticket ${sql(rows)}`,
      put: (id, data) => sql`INSERT INTO file VALUES (${id}, ${data})`,
      get: async (id) => (await sql`SELECT data FROM file WHERE id = ${id}`)[0],
    };
  },
};

/** Each returns the work to measure. */
const TASKS = {
  async batches(db, { createTable, file, count }) {
    await db.run(createTable);
    const rows = readFileSync(file, "utf8").split("\n", count).map((line) => JSON.parse(line));
    return async () => {
      for (let at = 0; at < count; at += BATCH_ROWS) await db.insert(rows.slice(at, at + BATCH_ROWS));
    };
  },
  async blobs(db, { count }) {
    await db.run("CREATE TABLE file (id INTEGER PRIMARY KEY, data BLOB)");
    const blob = randomBytes(BLOB_BYTES);
    return async () => {
      for (let id = 0; id < count; id++) await db.put(id, blob.subarray(id));
      for (let id = 0; id < count; id++) {
        strictEqual(blob.compare((await db.get(id)).data, 0, undefined, id), 0);
      }
    };
  },
};

let work;
for await (const line of createInterface({ input: process.stdin })) {
  const job = JSON.parse(line);
  if (work === undefined) work = await TASKS[job.task](await DRIVERS[job.driver](job.url), job);
  else await work();
  console.log("{}");
}
process.exit();
