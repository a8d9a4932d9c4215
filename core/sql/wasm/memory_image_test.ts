import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { InstancePool, type PooledInstance } from "../instance_pool.ts";
import { engineFile } from "./engine_file.ts";
import { CLEAN_STACK_BYTES, Layout } from "./memory_image.ts";
import { readUnsigned } from "./own_stack.ts";
import type { SqliteWasmRuntime } from "./sqlite_wasm_runtime.ts";

const WORKLOAD = [
  "CREATE TABLE t(a PRIMARY KEY, b CHECK (b NOT NULL))",
  "INSERT INTO t VALUES (random(), datetime('now', 'localtime')), (sin(1), printf('%.3f %s', 1.5, 'a'))",
  "CREATE VIRTUAL TABLE notes USING fts5(a, tokenize = porter)",
  "INSERT INTO notes VALUES ('running text')",
  "SELECT highlight(notes, 0, '[', ']'), rank FROM notes('run')",
  "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
  "INSERT INTO boxes VALUES (1, 2, 3)",
  "SELECT key, jsonb(value), median(value) OVER (ORDER BY key) FROM json_each('[1, 2]')",
  "SELECT * FROM dbstat",
  "ALTER TABLE t RENAME COLUMN b TO c",
  "ANALYZE",
  "VACUUM",
  "PRAGMA integrity_check",
];

Deno.test("SQLite writes to no static memory that an image omits", async () => {
  let runtime!: SqliteWasmRuntime;
  let initial!: Uint8Array;
  class FirstInstance extends InstancePool {
    override acquire<T extends PooledInstance>(heapBytesMax: number, create: () => T): T {
      const instance = super.acquire(heapBytesMax, create);
      runtime = instance as PooledInstance as SqliteWasmRuntime;
      initial = runtime.memory.bytes.slice(0, Layout.heap);
      return instance;
    }
  }
  const database = await SqlDatabase.open({ pool: new FirstInstance(1) });
  for (const sql of WORKLOAD) database.execute(sql);
  const changes = (start: number, end: number): boolean =>
    Buffer.compare(runtime.memory.bytes.subarray(start, end), initial.subarray(start, end)) !== 0;
  assert.equal(changes(0, Layout.variables), false);
  assert.equal(changes(Layout.variables, Layout.unusedBuffers), true);
  assert.equal(changes(Layout.unusedBuffers, Layout.lastVariables), false);
  assert.equal(changes(Layout.lastVariables, Layout.unusedStack), true);
  assert.equal(changes(Layout.unusedStack, Layout.heap), false);
});

Deno.test("no C stack frame is as large as the run of zeros that ends the used stack", () => {
  const wasm = readFileSync(engineFile("sqlite-wasm"));
  // A function reserves its frame with `global.get 0`, `i32.const SIZE` and `i32.sub`.
  const prologue = Buffer.from([0x23, 0, 0x41]);
  const frames: number[] = [];
  for (let at = wasm.indexOf(prologue); at >= 0; at = wasm.indexOf(prologue, at + 1)) {
    const { value, next } = readUnsigned(wasm, at + prologue.length);
    if (wasm[next] === 0x6b) frames.push(value);
  }
  assert.ok(frames.length > 500, `${frames.length} frames`);
  assert.ok(Math.max(...frames) < CLEAN_STACK_BYTES, `${Math.max(...frames)} bytes`);
});
