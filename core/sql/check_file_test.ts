import { deepEqual, match, rejects } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { job, SqlDatabase } from "../../tests/support/sql_database.ts";
import { withLaterTables } from "../../tests/support/later_tables.ts";
import { utf16File } from "../../tests/support/utf16_file.ts";
import { DenoDisk } from "../host/deno_disk.ts";
import { checkDatabaseFile, type CheckedFile } from "./check_file.ts";
import { ENGINE_NAMES, type EngineName } from "./engine.ts";
import { enginesOf } from "./wasm/load_engine.ts";

/** Creates a database with walraft, modifies the file with native SQLite, and validates it as an upload. */
async function check(engine: EngineName, ...made: string[]): Promise<CheckedFile> {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t(a)");
  database.run({ ...job("INSERT INTO t VALUES (1)"), idempotencyKey: "k" });
  return await checkFile(engine, database.pages.toFile(database.pages.tip), made);
}

async function checkFile(
  engine: EngineName,
  bytes: Uint8Array,
  made: readonly string[] = [],
): Promise<CheckedFile> {
  const directory = Deno.makeTempDirSync();
  try {
    Deno.writeFileSync(`${directory}/upload.db`, bytes);
    const elsewhere = new DatabaseSync(`${directory}/upload.db`);
    for (const sql of made) elsewhere.exec(sql);
    elsewhere.close();
    return await checkDatabaseFile("upload.db", {
      engineFor: enginesOf(engine),
      disk: new DenoDisk(directory),
      clock: new ManualClock(),
      random: new SeededRandom(1),
      runMsMax: 1_000,
      onPages: () => {},
    });
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

const SYSTEM_TABLE = "CREATE TABLE walraft_idempotency(key TEXT PRIMARY KEY, request_hash BLOB NOT NULL, " +
  "answer BLOB NOT NULL, created_at_ms INTEGER NOT NULL) WITHOUT ROWID";

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: an upload may contain system tables, even newer ones, but not a modified idempotency table`, async () => {
    await check(engine);
    await check(engine, SYSTEM_TABLE);
    const database = await SqlDatabase.open();
    await checkFile(engine, withLaterTables(database.pages.toFile(database.pages.tip)));
    const invalid = { code: "database_file_invalid", message: /belongs to walraft/ };
    const forgets = "AFTER INSERT ON walraft_idempotency BEGIN DELETE FROM walraft_idempotency; END";
    await rejects(check(engine, SYSTEM_TABLE, `CREATE TRIGGER harmless ${forgets}`), invalid);
    for (
      const made of [
        "VIEW Walraft_idempotency AS SELECT 1",
        "TABLE walraft_idempotency(key)",
      ]
    ) {
      await rejects(check(engine, `CREATE ${made}`), invalid, made);
    }
  });
}

Deno.test("an upload with an unsupported virtual table is accepted, and a warning names the table", async () => {
  const places = 'CREATE VIRTUAL TABLE "my ""places""" USING rtree(id, x0, x1)';
  deepEqual((await check("sqlite-wasm", places)).warnings, []);
  match(String((await check("wa-sqlite", places)).warnings), /table my "places" .* no such module: rtree/);
  for (const engine of ENGINE_NAMES) {
    await check(engine, "CREATE VIRTUAL TABLE found USING fts5(a, content='t')");
  }
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a UTF-16 upload is accepted`, async () => {
    for (const encoding of ["UTF-16le", "UTF-16be"] as const) await checkFile(engine, utf16File(encoding));
  });
}
