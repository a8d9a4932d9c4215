import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import {
  type EngineConnection,
  type EngineFile,
  type EngineFileKind,
  EngineLimit,
  type EngineModule,
  EngineOption,
  ResultCode,
  SqliteError,
  StorageClass,
} from "../../core/sql/engine.ts";
import type { SqlValue } from "../../core/sql/values.ts";
import { SeededRandom } from "../support/seeded_random.ts";

const PAGE_BYTES = 4096;

/** An in-memory file system that records SQLite's calls. */
class RecordingFiles {
  readonly files = new Map<string, RecordedFile>();
  readonly calls: string[] = [];
  failWith: Error | undefined;

  open(kind: EngineFileKind): EngineFile {
    const name = kind === "temporary" ? `temporary ${this.files.size}` : kind;
    const known = this.files.get(name);
    if (known !== undefined) return known;
    const file = new RecordedFile(this, name);
    this.files.set(name, file);
    return file;
  }

  exists(kind: EngineFileKind): boolean {
    return kind === "database";
  }
}

class RecordedFile implements EngineFile {
  isFull = false;
  #space = new Uint8Array(0);
  #size = 0;

  constructor(readonly owner: RecordingFiles, readonly name: string) {}

  get bytes(): Uint8Array {
    return this.#space.subarray(0, this.#size);
  }

  read(into: Uint8Array, offset: number): number {
    if (this.owner.failWith !== undefined) throw this.owner.failWith;
    const found = this.bytes.subarray(offset, offset + into.length);
    into.set(found);
    return found.length;
  }

  write(bytes: Uint8Array, offset: number): boolean {
    if (this.isFull) return false;
    this.owner.calls.push(`${this.name} write`);
    const end = offset + bytes.length;
    if (end > this.#space.length) {
      const grown = new Uint8Array(2 * end);
      grown.set(this.bytes);
      this.#space = grown;
    }
    this.#size = Math.max(this.#size, end);
    this.#space.set(bytes, offset);
    return true;
  }

  truncate(size: number): void {
    this.#space.fill(0, size);
    this.#size = size;
  }

  size(): number {
    return this.#size;
  }

  committed(): void {
    this.owner.calls.push(`${this.name} committed`);
  }

  close(): void {}
}

/** Simulates a huge database by mapping a page far beyond 4 GiB to page 2 of the underlying file. */
class FarFiles extends RecordingFiles {
  static readonly farPage = 1_100_000;
  readonly offsets: number[] = [];

  override open(kind: EngineFileKind): EngineFile {
    const near = super.open(kind);
    if (kind !== "database") return near;
    const end = FarFiles.farPage * PAGE_BYTES;
    const place = (offset: number): number => {
      if (offset < 2 * PAGE_BYTES) return offset;
      this.offsets.push(offset);
      return offset - end + 2 * PAGE_BYTES;
    };
    return {
      read: (into, offset) => near.read(into, place(offset)),
      write: (bytes, offset) => near.write(bytes, place(offset)),
      truncate: (size) => assert.equal(size, end),
      size: () => end,
      committed: () => near.committed(),
      close: () => near.close(),
    };
  }
}

async function openWriter(
  module: EngineModule,
  files = new RecordingFiles(),
): Promise<{ files: RecordingFiles; connection: EngineConnection }> {
  const engine = await module.createInstance({
    fileSystem: files,
    clock: { wallMs: () => Date.UTC(2026, 0, 2, 3, 4, 5) },
    random: { bytes: (length) => new Uint8Array(length).fill(7) },
    heapBytesMax: 64 * 1024 * 1024,
  });
  const connection = engine.open("read_write");
  run(connection, "PRAGMA locking_mode = EXCLUSIVE");
  run(connection, `PRAGMA page_size = ${PAGE_BYTES}`);
  assert.deepEqual(run(connection, "PRAGMA journal_mode = WAL"), [["wal"]]);
  run(connection, "PRAGMA synchronous = OFF");
  return { files, connection };
}

/** Runs one statement and returns its rows, with text decoded. */
function run(connection: EngineConnection, sql: string): unknown[][] {
  const { statement } = connection.prepare(sql, false);
  if (statement === undefined) return [];
  const rows: unknown[][] = [];
  try {
    while (statement.step()) {
      rows.push(Array.from({ length: statement.columnCount() }, (_, column) => {
        const type = statement.columnType(column);
        if (type === StorageClass.null) return null;
        if (type === StorageClass.integer) return statement.columnInteger(column);
        if (type === StorageClass.real) return statement.columnReal(column);
        if (type === StorageClass.blob) return statement.columnBlob(column).slice();
        return new TextDecoder("utf-8", { ignoreBOM: true }).decode(statement.columnText(column));
      }));
    }
  } finally {
    statement.reset();
    statement.finalize();
  }
  return rows;
}

function sqliteError(call: () => unknown): SqliteError {
  try {
    call();
  } catch (error) {
    assert.ok(error instanceof SqliteError, String(error));
    return error;
  }
  throw new Error("The call succeeded");
}

/** Tests the behavior required of every implementation of `core/sql/engine.ts`. */
export function sqlEngineContract(name: string, load: () => EngineModule): void {
  const test = (what: string, body: () => Promise<void>): void => Deno.test(`${name}: ${what}`, body);

  test("64-bit integers, REAL, text with NUL, blobs and NULL survive a round trip", async () => {
    const { connection } = await openWriter(load());
    const { statement } = connection.prepare("SELECT ?, ?, ?, ?, ?, ?, ?, ?, ?", false);
    assert.ok(statement !== undefined);
    statement.bindInteger(0, 2n ** 63n - 1n);
    statement.bindInteger(1, -(2n ** 63n));
    statement.bindInteger(2, Number.MIN_SAFE_INTEGER);
    statement.bindReal(3, -0);
    statement.bindReal(4, Infinity);
    statement.bindText(5, "a\0b\uFEFF€𝄞");
    statement.bindBlob(6, Uint8Array.of(0, 255));
    statement.bindBlob(7, new Uint8Array(0));
    statement.bindNull(8);
    assert.equal(statement.step(), true);
    assert.deepEqual(Array.from({ length: 9 }, (_, column) => statement.columnType(column)), [
      ...[
        StorageClass.integer,
        StorageClass.integer,
        StorageClass.integer,
        StorageClass.real,
        StorageClass.real,
      ],
      ...[StorageClass.text, StorageClass.blob, StorageClass.blob, StorageClass.null],
    ]);
    assert.equal(statement.columnInteger(0), 2n ** 63n - 1n);
    assert.equal(statement.columnInteger(1), -(2n ** 63n));
    assert.equal(statement.columnInteger(2), Number.MIN_SAFE_INTEGER);
    assert.ok(Object.is(statement.columnReal(3), -0));
    assert.equal(statement.columnReal(4), Infinity);
    assert.deepEqual(statement.columnText(5).slice(), new TextEncoder().encode("a\0b\uFEFF€𝄞"));
    assert.deepEqual(statement.columnBlob(6).slice(), Uint8Array.of(0, 255));
    assert.equal(statement.columnBlob(7).length, 0);
    assert.equal(statement.step(), false);
    statement.finalize();
    connection.close();
  });

  test("text and blobs larger than the internal buffers are bound in full", async () => {
    const { connection } = await openWriter(load());
    const text = "€x".repeat(100_000);
    const { statement } = connection.prepare("SELECT length(?1), length(?2), ?1 = ?3", false);
    statement!.bindText(0, text);
    statement!.bindBlob(1, new Uint8Array(300_000));
    statement!.bindText(2, text);
    statement!.step();
    assert.deepEqual([0, 1, 2].map((column) => statement!.columnInteger(column)), [200_000, 300_000, 1]);
    statement!.finalize();
  });

  test("an error has SQLite's extended code, its message and the offset in the text", async () => {
    const { connection } = await openWriter(load());
    const syntax = sqliteError(() => connection.prepare("SELECT 1 +* 2", false));
    assert.deepEqual([syntax.resultCode, syntax.sqlOffset], [ResultCode.error, 10]);
    assert.match(syntax.message, /near "\*"/);
    run(connection, "CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE)");
    run(connection, "INSERT INTO t VALUES (1, 1)");
    assert.equal(sqliteError(() => run(connection, "INSERT INTO t VALUES (1, 2)")).resultCode, 1555);
    assert.equal(sqliteError(() => run(connection, "INSERT INTO t VALUES (2, 1)")).resultCode, 2067);
    assert.deepEqual(run(connection, "SELECT a FROM t"), [[1]]);
  });

  test("prepare returns the remaining SQL, and no statement for a comment", async () => {
    const { connection } = await openWriter(load());
    assert.equal(connection.prepare("SELECT 'ä'; SELECT 2", false).rest, " SELECT 2");
    assert.equal(connection.prepare("-- nothing", false).statement, undefined);
  });

  test("a commit is reported once by the database file, after its frames; a rollback is not", async () => {
    const { files, connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    files.calls.length = 0;
    run(connection, "INSERT INTO t VALUES (1)");
    assert.equal(files.calls.at(-1), "database committed");
    assert.deepEqual([...new Set(files.calls.slice(0, -1))], ["wal write"]);
    files.calls.length = 0;
    run(connection, "BEGIN");
    run(connection, "INSERT INTO t VALUES (2)");
    assert.equal(connection.isAutocommit(), false);
    run(connection, "ROLLBACK");
    assert.deepEqual(files.calls.filter((call) => call.endsWith("committed")), []);
  });

  test("an exception from a file becomes an I/O error, and its cause is kept", async () => {
    const { files, connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    connection.checkpointTruncate();
    const engine = await load().createInstance({
      fileSystem: files,
      clock: { wallMs: () => 0 },
      random: { bytes: (length) => new Uint8Array(length) },
      heapBytesMax: 2 ** 25,
    });
    const reader = engine.open("read_only");
    assert.equal(reader.failure, undefined);
    files.failWith = new Error("disk gone");
    assert.equal(sqliteError(() => run(reader, "SELECT * FROM t")).primaryCode, ResultCode.ioError);
    assert.equal(reader.failure, files.failWith);
  });

  test("a full file fails only the current transaction", async () => {
    const { files, connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    files.files.get("wal")!.isFull = true;
    assert.equal(sqliteError(() => run(connection, "INSERT INTO t VALUES (1)")).primaryCode, ResultCode.full);
    files.files.get("wal")!.isFull = false;
    run(connection, "INSERT INTO t VALUES (2)");
    assert.deepEqual(run(connection, "SELECT a FROM t"), [[2]]);
    assert.equal(connection.failure, undefined);
  });

  test("time and randomness come from the ports", async () => {
    const draw = async (): Promise<unknown[][]> => {
      const { connection } = await openWriter(load());
      return run(connection, "SELECT datetime('now'), random(), hex(randomblob(4))");
    };
    const first = await draw();
    assert.equal(first[0]![0], "2026-01-02 03:04:05");
    assert.deepEqual(await draw(), first);
  });

  test("the authorizer sees every access and can deny it", async () => {
    const { connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    const seen: string[] = [];
    connection.setAuthorizer((action, first, second) => {
      seen.push(`${action} ${first} ${second}`.trim());
      return first === "t" && second === "a" ? "deny" : "allow";
    });
    assert.equal(sqliteError(() => connection.prepare("SELECT /* t */ a FROM t", false)).primaryCode, 23);
    assert.deepEqual(seen, ["21", "20 t a"]);
  });

  test("the progress handler stops a statement", async () => {
    const { connection } = await openWriter(load());
    let looks = 0;
    connection.setProgressHandler(1_000, () => ++looks >= 5);
    const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT max(i) FROM c";
    assert.equal(sqliteError(() => run(connection, endless)).primaryCode, ResultCode.interrupt);
    assert.equal(looks, 5);
  });

  test("change counts, rowids, limits and options work", async () => {
    const { connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a INTEGER PRIMARY KEY)");
    run(connection, `INSERT INTO t VALUES (1), (${2n ** 62n})`);
    assert.equal(connection.changes(), 2);
    assert.equal(connection.totalChanges(), 2);
    assert.equal(connection.lastInsertRowid(), 2n ** 62n);
    for (const rowid of [-(2n ** 62n) - 1n, -1, 2 ** 40, 0]) {
      connection.setLastInsertRowid(rowid);
      assert.equal(connection.lastInsertRowid(), rowid);
    }
    assert.equal(connection.setLimit(EngineLimit.compoundSelects, 2), 500);
    assert.throws(() => run(connection, "SELECT 1 UNION SELECT 2 UNION SELECT 3"), /too many terms/);
    connection.setOption(EngineOption.defensive, true);
    run(connection, "PRAGMA writable_schema = ON");
    assert.throws(() => run(connection, "DELETE FROM sqlite_schema"), /may not be modified/);
  });

  test("changes() returns the preset value until a write, and SQLite's own value in triggers", async () => {
    const { connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    run(connection, "CREATE TABLE log(a)");
    const steps = "UPDATE t SET a = a; INSERT INTO log VALUES (changes()); " +
      "UPDATE t SET a = a WHERE a = 1; INSERT INTO log VALUES (changes());";
    run(connection, `CREATE TRIGGER r AFTER INSERT ON t BEGIN ${steps} END`);
    connection.setChanges(2n ** 62n);
    assert.deepEqual(run(connection, "SELECT changes()"), [[2n ** 62n]]);
    run(connection, "INSERT INTO t VALUES (1), (2), (3)");
    assert.deepEqual(run(connection, "SELECT changes()"), [[3]]);
    assert.deepEqual(run(connection, "SELECT a FROM log"), [[1], [1], [2], [1], [3], [1]]);
  });

  test("a preset changes() acts like the count of an earlier write, in triggers too", async () => {
    const logCount = "INSERT INTO log VALUES (changes());";
    const schema = [
      "CREATE TABLE t(a)",
      "CREATE TABLE log(a)",
      "CREATE TABLE earlier(a)",
      `CREATE TRIGGER none BEFORE INSERT ON t WHEN new.a = 1 BEGIN DELETE FROM t WHERE 0; ${logCount} END`,
      `CREATE TRIGGER first BEFORE INSERT ON t WHEN new.a = 2 BEGIN ${logCount} END`,
    ];
    const rows = (count: number): string =>
      `INSERT INTO earlier SELECT 0 FROM json_each('[1,2,3]') LIMIT ${count}`;
    // SQLite restores the count after each run of a trigger.
    const write = "INSERT INTO t VALUES (1), (2), (2), (1), (changes() + 10)";
    const read = "SELECT a FROM log UNION ALL SELECT a FROM t";
    for (const [actual, preset] of [[0, 2], [3, 2], [2, 2], [3, 0]] as const) {
      using native = new DatabaseSync(":memory:");
      for (const sql of [...schema, rows(preset), write]) native.exec(sql);
      const { connection } = await openWriter(load());
      for (const sql of [...schema, rows(actual)]) run(connection, sql);
      connection.setChanges(preset);
      run(connection, write);
      assert.deepEqual(run(connection, read), native.prepare(read).all().map(({ a }) => [a]));
    }
  });

  test("clientChanges keeps the preset count until a row changes", async () => {
    const { connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    connection.setChanges(7);
    for (const sql of ["EXPLAIN DELETE FROM t", "DELETE FROM t"]) run(connection, sql);
    assert.deepEqual([connection.changes(), connection.clientChanges()], [0, 7]);
    run(connection, "INSERT INTO t VALUES (1), (2)");
    assert.equal(connection.clientChanges(), 2);
  });

  test("an allocation above the heap limit fails without killing the instance", async () => {
    const { connection } = await openWriter(load());
    assert.equal(
      sqliteError(() => run(connection, "SELECT randomblob(80000000)")).primaryCode,
      ResultCode.noMemory,
    );
    assert.deepEqual(run(connection, "SELECT length(randomblob(1000000))"), [[1_000_000]]);
  });

  test("FTS5, JSON, window functions, RETURNING, UPSERT and STRICT tables are available", async () => {
    const { connection } = await openWriter(load());
    run(connection, "CREATE VIRTUAL TABLE f USING fts5(body)");
    run(connection, "INSERT INTO f VALUES ('the quick fox'), ('a slow snail')");
    assert.deepEqual(run(connection, "SELECT highlight(f, 0, '<', '>') FROM f('quick')"), [[
      "the <quick> fox",
    ]]);
    assert.deepEqual(run(connection, `SELECT '{"a":[1,2]}' ->> '$.a[1]'`), [[2]]);
    assert.deepEqual(run(connection, "SELECT sum(column1) OVER (ORDER BY column1) FROM (VALUES (1), (2))"), [
      [1],
      [3],
    ]);
    run(connection, "CREATE TABLE s(id INTEGER PRIMARY KEY, n INT DEFAULT 0) STRICT");
    const upsert = "INSERT INTO s(id) VALUES (1) ON CONFLICT DO UPDATE SET n = n + 1 RETURNING n";
    assert.deepEqual([run(connection, upsert), run(connection, upsert)], [[[0]], [[1]]]);
  });

  test("declared column types and origins are reported exactly, if the engine supports them", async () => {
    const module = load();
    const { connection } = await openWriter(module);
    run(connection, "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT, b VarChar(20), c, d BOOL NOT NULL)");
    const { statement } = connection.prepare("SELECT a, b, c, d AS e, a + 1 FROM t", false);
    assert.deepEqual(
      [0, 1, 2, 3, 4].map((column) => statement!.declaredType(column)),
      module.knowsDeclaredTypes
        ? ["INTEGER", "VarChar(20)", undefined, "BOOL", undefined]
        : Array(5).fill(undefined),
    );
    assert.deepEqual(
      [0, 3, 4].map((column) => statement!.columnOrigin(column)),
      module.knowsDeclaredTypes
        ? [
          { table: "t", column: "a", isFilled: false, isKey: true, counts: true },
          { table: "t", column: "d", isFilled: true, isKey: false, counts: false },
          undefined,
        ]
        : Array(3).fill(undefined),
    );
    statement!.finalize();
  });

  test("the expression depth is limited, if the engine supports that", async () => {
    const module = load();
    const { connection } = await openWriter(module);
    const known = module.limitsExpressionDepth;
    assert.equal(connection.setLimit(EngineLimit.expressionDepth, 20), known ? 1_000 : 0);
    assert.equal(connection.setLimit(EngineLimit.expressionDepth, 20), known ? 20 : 0);
    const deep = (): unknown[][] => run(connection, `SELECT 1${"+1".repeat(30)}`);
    if (known) assert.match(sqliteError(deep).message, /maximum depth 20/);
    else assert.deepEqual(deep(), [[31]]);
  });

  test("recursion beyond the 512 KiB C stack does not corrupt the instance's data", async () => {
    const { connection } = await openWriter(load());
    const levels = 850;
    run(connection, "BEGIN");
    run(connection, "CREATE TABLE t0(a)");
    for (let level = 1; level <= levels; level += 1) {
      run(connection, `CREATE TABLE t${level}(a)`);
      const action = `INSERT INTO t${level} VALUES (new.a + 1)`;
      run(connection, `CREATE TRIGGER r${level} AFTER INSERT ON t${level - 1} BEGIN ${action}; END`);
    }
    run(connection, "COMMIT");
    run(connection, "INSERT INTO t0 VALUES (1)");
    assert.deepEqual(run(connection, `SELECT a FROM t${levels}`), [[levels + 1]]);
    assert.deepEqual(run(connection, "PRAGMA integrity_check"), [["ok"]]);
  });

  test("a stack overflow affects only its own instance (promise 7)", async () => {
    const module = load();
    const { connection } = await openWriter(module);
    const { connection: other } = await openWriter(module);
    // Each expression is within the limit on depth, but flattening the subqueries combines them.
    const steps = Array.from(
      { length: 20 },
      (_, step) => `c${step + 1} AS (SELECT a${"+1".repeat(990)} AS a FROM c${step})`,
    );
    const deep = `WITH c0 AS (SELECT 1 AS a), ${steps.join(", ")} SELECT * FROM c${steps.length}`;
    assert.throws(() => run(connection, deep), RangeError);
    assert.deepEqual(run(other, "SELECT 1"), [[1]]);
  });

  test("large sorts spill to temporary files", async () => {
    const { files, connection } = await openWriter(load());
    run(connection, "PRAGMA cache_size = -64");
    const numbers = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 20000)";
    run(connection, `CREATE TABLE t AS ${numbers} SELECT hex(randomblob(100)) AS a FROM c`);
    run(connection, "CREATE INDEX ta ON t(a)");
    assert.ok(files.calls.some((call) => /^temporary \d+ write$/.test(call)));
    assert.deepEqual(run(connection, "PRAGMA integrity_check"), [["ok"]]);
  });

  test("a checkpoint bypasses the authorizer, moves all pages to the database and empties the WAL", async () => {
    const { files, connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    run(connection, "INSERT INTO t VALUES (7)");
    const asked: number[] = [];
    connection.setAuthorizer((action) => {
      asked.push(action);
      return "deny";
    });
    connection.checkpointTruncate();
    assert.deepEqual(asked, []);
    assert.equal(files.files.get("wal")!.bytes.length, 0);
    const pages = new TextDecoder("latin1").decode(files.files.get("database")!.bytes);
    assert.ok(pages.startsWith("SQLite format 3\0") && pages.includes("CREATE TABLE t(a)"));
    connection.setAuthorizer(() => "allow");
    run(connection, "BEGIN");
    run(connection, "INSERT INTO t VALUES (8)");
    assert.throws(() => connection.checkpointTruncate(), SqliteError);
    run(connection, "COMMIT");
    assert.deepEqual(run(connection, "SELECT a FROM t"), [[7], [8]]);
  });

  test("pages beyond 4 GiB are read and written at the correct offset", async () => {
    const { files, connection } = await openWriter(load());
    run(connection, "CREATE TABLE t(a)");
    run(connection, "INSERT INTO t VALUES (7)");
    run(connection, "PRAGMA writable_schema = ON");
    run(connection, `UPDATE sqlite_schema SET rootpage = ${FarFiles.farPage}`);
    connection.checkpointTruncate();
    const far = new FarFiles();
    far.files.set("database", files.files.get("database")!);
    const bytes = far.files.get("database")!.bytes;
    new DataView(bytes.buffer).setUint32(28, FarFiles.farPage);
    const { connection: second } = await openWriter(load(), far);
    assert.deepEqual(run(second, "SELECT a FROM t"), [[7]]);
    run(second, "UPDATE t SET a = 8");
    second.checkpointTruncate();
    assert.deepEqual(far.offsets, Array(2).fill((FarFiles.farPage - 1) * PAGE_BYTES));
    assert.deepEqual(run(second, "SELECT a FROM t"), [[8]]);
  });

  test("bound values and results survive memory growth", async () => {
    const { connection } = await openWriter(load());
    const { statement } = connection.prepare("SELECT ?1, zeroblob(30000000) || ?2, ?1 || 'x'", false);
    statement!.bindText(0, "bound before");
    statement!.bindBlob(1, Uint8Array.of(65));
    assert.equal(statement!.step(), true);
    const grown = statement!.columnText(1);
    assert.deepEqual([grown.length, grown.at(-1)], [30_000_001, 65]);
    const text = (column: number): string => new TextDecoder().decode(statement!.columnText(column));
    assert.deepEqual([text(0), text(2)], ["bound before", "bound beforex"]);
    statement!.finalize();
    assert.deepEqual(run(connection, "SELECT 1"), [[1]]);
  });

  test("64-bit integers are exact around every power of two", async () => {
    const { connection } = await openWriter(load());
    const { statement } = connection.prepare("SELECT ?1, ?1 - 1, typeof(?1)", false);
    for (let bit = 0n; bit < 63n; bit += 1n) {
      for (const value of [2n ** bit, -(2n ** bit), 2n ** bit + 1n]) {
        statement!.bindInteger(0, value);
        statement!.step();
        assert.equal(BigInt(statement!.columnInteger(0)), value);
        assert.equal(BigInt(statement!.columnInteger(1)), value - 1n);
        statement!.reset();
        statement!.clearBindings();
      }
    }
    statement!.finalize();
  });

  test("double-quoted strings can be enabled separately for queries and schemas", async () => {
    const { connection } = await openWriter(load());
    const query = 'SELECT "abc"';
    const schema = 'CREATE TABLE IF NOT EXISTS t(a CHECK (a <> "abc"))';
    const { quotedTexts, quotedTextsInSchema } = EngineOption;
    for (
      const [option, accepted, rejected] of [
        [quotedTexts, query, schema],
        [quotedTextsInSchema, schema, query],
      ] as const
    ) {
      connection.setOption(quotedTexts, option === quotedTexts);
      connection.setOption(quotedTextsInSchema, option === quotedTextsInSchema);
      run(connection, accepted);
      assert.throws(
        () => run(connection, rejected),
        /no such column: "abc" - should this be a string literal/,
      );
    }
  });

  test("instr() matches native SQLite for all argument types", async () => {
    const { connection } = await openWriter(load());
    const native = new DatabaseSync(":memory:");
    const random = new SeededRandom(3);
    const chunks = ["61", "62", "61 62", "00", "c3 a9", "e2 82 ac", "f0 9f a6 8a", "a9", "ff"];
    const bytes = () =>
      Array.from({ length: random.integer(0, 5) }, () => random.pick(chunks)).join("").replaceAll(" ", "");
    const value = () =>
      random.pick([`x'${bytes()}'`, `CAST(x'${bytes()}' AS TEXT)`, "1.5", "151", "5", "NULL", "zeroblob(2)"]);
    const long = [
      `hex(zeroblob(500)) || 'é1'`,
      "hex(zeroblob(70)) || 'é'",
      "hex(zeroblob(500)) || x'a9'",
      "zeroblob(300)",
    ];
    const pairs = Array.from({ length: 3_000 }, () => [value(), value()]);
    for (const text of long) {
      for (const pattern of long) pairs.push([text, pattern], [`'é' || ${text}`, pattern]);
    }
    for (const [text, pattern] of pairs) {
      const sql = `SELECT instr(${text}, ${pattern}) AS at`;
      assert.equal(run(connection, sql)[0]![0], native.prepare(sql).get()!.at, sql);
    }
    native.close();
    run(connection, "CREATE TABLE t(a, b AS (instr(a, 'x')) STORED CHECK (instr(a, 'y') = 0))");
    run(connection, "CREATE INDEX ti ON t(instr(a, 'z')) WHERE instr(a, 'w') = 0");
  });

  test("instr() runs in linear time", async () => {
    const { connection } = await openWriter(load());
    const query = "SELECT instr(hex(zeroblob(3000000)), hex(zeroblob(1500000)) || '1')";
    assert.deepEqual(run(connection, query), [[0]]);
  });

  test("custom functions accept and return every value type, and a schema cannot call them", async () => {
    const { connection } = await openWriter(load());
    const add = (name: string, run: (values: readonly SqlValue[]) => SqlValue, more = {}): void =>
      connection.addFunction(name, { isDeterministic: true, place: "executor", run, ...more }, () => false);
    add("same", ([value = null]) => value);
    add(
      "kinds",
      (values) => values.map((value) => value instanceof Uint8Array ? "blob" : typeof value).join(),
    );
    const values = "NULL, 1, -9223372036854775807, 1.5, 'é🦊', '', x'00ff'";
    assert.deepEqual(run(connection, `SELECT kinds(${values})`), [[
      "object,number,bigint,number,string,string,blob",
    ]]);
    const same = values.split(", ").map((value) => `same(${value})`).join();
    assert.deepEqual(run(connection, `SELECT ${same}`), run(connection, `SELECT ${values}`));
    add("broken", () => {
      throw new Error("It is broken");
    });
    assert.throws(() => run(connection, "SELECT broken()"), /^SqliteError: It is broken$/);
    add("row", ([row = null]) => row, { countsRows: true, isDeterministic: false });
    const rows = "SELECT row(5) FROM (VALUES (1), (2), (3))";
    for (let time = 0; time < 2; time++) assert.deepEqual(run(connection, rows), [[0], [1], [2]]);
    run(connection, "CREATE VIEW v AS SELECT same(1)");
    assert.throws(() => run(connection, "SELECT * FROM v"), /unsafe use of same/);
  });

  test("virtual tables that expose pages or other statements are unavailable", async () => {
    const { connection } = await openWriter(load());
    for (const table of ["sqlite_dbpage", "sqlite_stmt", "bytecode('SELECT 1')", "tables_used('SELECT 1')"]) {
      assert.throws(() => run(connection, `SELECT * FROM ${table}`), /no such table/, table);
    }
  });
}
