import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { errorOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { HOUR_MS } from "../../base/tables/key_age.ts";
import { ENGINE_NAMES, type EngineName } from "../engine.ts";

const KIB = 1024;
const QUOTA = 256 * KIB;
const UPDATE = "UPDATE doc SET version = version + 1 RETURNING *";
const grow = (kib: number): string => `INSERT INTO file VALUES (zeroblob(${kib * KIB}))`;

class Tenant extends SqlDatabase {
  #keyCount = 0;

  static async create(engine: EngineName): Promise<Tenant> {
    const tenant = new Tenant({ engine, limits: { idempotencyKeyBytesMin: 1024 * KIB } });
    await tenant.reopenWriter();
    tenant.batch([
      "CREATE TABLE doc AS SELECT 2 AS version, zeroblob(5000) AS body",
      "CREATE TABLE file (v)",
    ]);
    return tenant;
  }

  override async reopenWriter(): Promise<void> {
    await super.reopenWriter();
    this.writer.limitSize(QUOTA);
  }

  keyed(count: number, sql = UPDATE): void {
    for (let i = 0; i < count; i++) {
      this.clock.advance(1);
      this.execute(sql, [], { idempotencyKey: `key ${this.#keyCount++}` });
    }
  }

  interactive(sql: string): void {
    this.writer.beginTransaction();
    this.writer.runInTransaction({ ...job(sql), statement: { sql, parameters: [] } });
    this.commitTransaction();
  }

  /** Returns how many more rows of 4 KiB fit, and deletes them again. */
  capacity(write: (sql: string) => unknown = (sql) => this.execute(sql)): number {
    let count = 0;
    strictEqual(
      limitOf(() => {
        for (; count < 1_000; count++) write(grow(4));
      }),
      "size_bytes",
    );
    this.keyed(1);
    this.execute("DELETE FROM file");
    return count;
  }
}

function limitOf(write: () => unknown): string | undefined {
  const { code, details, message } = errorOf(write);
  strictEqual(code, "database_full", message);
  return details.limit?.name;
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: idempotency keys neither use nor enlarge the size quota`, async () => {
    const tenant = await Tenant.create(engine);
    const capacity = tenant.capacity();
    tenant.keyed(60);
    strictEqual(tenant.capacity(), capacity);
    await tenant.reopenWriter();
    strictEqual(tenant.capacity((sql) => tenant.keyed(1, sql)), capacity);
    tenant.execute("VACUUM");
    strictEqual(tenant.capacity((sql) => tenant.interactive(sql)), capacity);
    // Like an older release, a writer without a quota does not maintain the count.
    tenant.writer.limitSize();
    tenant.keyed(20);
    tenant.writer.limitSize(QUOTA);
    tenant.execute(grow(100), [], { isDry: true });
    strictEqual(tenant.capacity(), capacity);
    for (let hour = 0; hour < 60; hour++) {
      tenant.clock.advance(HOUR_MS);
      tenant.keyed(1, "UPDATE doc SET version = 2");
    }
    strictEqual(tenant.capacity(), capacity);
    deepStrictEqual(await tenant.rows("PRAGMA integrity_check"), [["ok"]]);
  });

  Deno.test(`${engine}: a database above its quota reuses the pages that its data freed`, async () => {
    const tenant = await Tenant.create(engine);
    tenant.writer.limitSize();
    tenant.keyed(1, grow(2_000));
    tenant.writer.limitSize(QUOTA);
    tenant.keyed(30);
    tenant.execute("DELETE FROM file");
    tenant.keyed(1, grow(1_000));
    tenant.interactive(grow(900));
    strictEqual(limitOf(() => tenant.execute(grow(200))), "size_bytes");
    tenant.execute("DELETE FROM file");
    // These keys exceed their own limit, but fit in the file.
    tenant.keyed(170);
  });

  Deno.test(`${engine}: keys at their own limit block only new keys, and still expire`, async () => {
    const tenant = await Tenant.create(engine);
    strictEqual(limitOf(() => tenant.keyed(1_000)), "idempotency_key_bytes");
    tenant.execute(grow(100));
    tenant.keyed(1, "DELETE FROM file RETURNING zeroblob(9000)");
    for (let hour = 0; hour < 27; hour++) {
      const [retry] = tenant.runBatch([{ ...job(UPDATE), idempotencyKey: "key 0" }]).results;
      if (hour <= 24) ok(retry?.ok && retry.replayed);
      tenant.clock.advance(HOUR_MS);
      tenant.keyed(1);
    }
    tenant.keyed(60);
  });

  Deno.test(`${engine}: the quota covers what a full-text index writes at commit`, async () => {
    const tenant = await Tenant.create(engine);
    tenant.keyed(1, "CREATE VIRTUAL TABLE words USING fts5(v, content='')");
    const insert = "INSERT INTO words VALUES (hex(randomblob(5000)))";
    strictEqual(limitOf(() => tenant.keyed(40, insert)), "size_bytes");
  });
}
