import type { SeededRandom } from "./seeded_random.ts";

const LARGE_ROWIDS = ["-9223372036854775808", "-5", "9007199254740993", "9223372036854775807"];

/** Generates changes to a table with vector indexes, and searches that are likely to notice them. */
export class VectorWorkload {
  readonly #random: SeededRandom;
  readonly #dimensions: number;
  /** The vectors written so far. A search for a replaced one notices a stale code too. */
  readonly #written: Float32Array[] = [];
  #hasAdded = false;
  #hasFirst = true;

  constructor(random: SeededRandom, dimensions: number) {
    this.#random = random;
    this.#dimensions = dimensions;
  }

  create(rowCount: number): string[] {
    const type = `F32_BLOB(${this.#dimensions})`;
    [this.#hasAdded, this.#hasFirst] = [false, true];
    return [
      "DROP TABLE IF EXISTS doc",
      `CREATE TABLE doc (id INTEGER PRIMARY KEY, first, computed ${type} AS (e), head, e ${type}, tail, kind)`,
      "CREATE INDEX by_angle ON doc (libsql_vector_idx(e))",
      "CREATE INDEX by_distance ON doc (libsql_vector_idx(e, 'metric=l2'))",
      `CREATE INDEX partial ON doc (libsql_vector_idx(e)) WHERE kind = ${this.#random.integer(2, 3)}`,
      "CREATE INDEX other ON doc (libsql_vector_idx(computed))",
      this.#insert(rowCount),
    ];
  }

  /** Returns the statements of one transaction. */
  change(): string[] {
    const random = this.#random;
    const row = `id = (SELECT min(id) FROM doc WHERE id >= ${random.integer(0, 900)})`;
    const from = random.integer(0, 900);
    const common = [
      // These keep the row's size, so they can change an overflow page without its leaf.
      () => [`UPDATE doc SET e = ${blobOf(this.#draw())} WHERE ${row}`],
      () => [`UPDATE doc SET kind = 5 - kind WHERE id % 3 = ${random.integer(0, 2)}`],
      () => [this.#insert(random.pick([1, 1, 20]))],
    ];
    const rare = [
      () => [`UPDATE doc SET e = NULL WHERE ${row}`],
      () => ["DELETE FROM doc WHERE e IS NULL"],
      () => [`DELETE FROM doc WHERE id BETWEEN ${from} AND ${from + random.pick([20, 200])}`],
      () => ["VACUUM"],
      () => ["DROP TABLE IF EXISTS filler", `CREATE TABLE filler AS SELECT zeroblob(${10 * from})`],
      () => this.#alter(),
    ];
    return random.pick(random.chance(0.6) ? common : rare)();
  }

  #alter(): string[] {
    if (this.#hasFirst) {
      this.#hasFirst = false;
      return ["ALTER TABLE doc DROP COLUMN first"];
    }
    if (this.#hasAdded && this.#random.chance(0.4)) return this.create(120);
    const dropped = this.#hasAdded ? ["ALTER TABLE doc DROP COLUMN added"] : [];
    this.#hasAdded = true;
    return [
      "DROP INDEX other",
      ...dropped,
      `ALTER TABLE doc ADD COLUMN added F32_BLOB(${this.#dimensions}) DEFAULT ${blobOf(this.#draw())}`,
      "CREATE INDEX other ON doc (libsql_vector_idx(added))",
      "UPDATE doc SET added = e WHERE id % 5 = 0",
    ];
  }

  #insert(rowCount: number): string {
    const random = this.#random;
    const padding = () => `zeroblob(${random.pick([0, 0, 0, 100, 700, 5_000])})`;
    const rows = Array.from({ length: rowCount }, () => {
      const rowid = random.chance(0.03) ? random.pick(LARGE_ROWIDS) : random.integer(1, 999);
      return `(${rowid}, ${padding()}, ${this.#value()}, ${padding()}, ${random.integer(2, 3)})`;
    });
    return `REPLACE INTO doc (id, head, e, tail, kind) VALUES ${rows}`;
  }

  #value(): string {
    const vector = this.#draw();
    if (this.#random.chance(0.93)) return blobOf(vector);
    return this.#random.pick([
      `'[${vector}]'`,
      blobOf(this.#random.pick(this.#written)),
      blobOf(vector.map((element) => element * this.#random.pick([0, 1e-30, 1e30]))),
    ]);
  }

  #draw(): Float32Array {
    this.#written.push(Float32Array.from({ length: this.#dimensions }, () => this.#random.next() - 0.5));
    return this.#written.at(-1)!;
  }

  /** Returns a vector as SQL, usually the one that was written last. */
  query(): string {
    return blobOf(this.#random.chance(0.6) ? this.#written.at(-1)! : this.#random.pick(this.#written));
  }

  searches(): string[] {
    const k = () => this.#random.pick([1, 4, 15]);
    return [
      ...["by_angle", "by_distance", "partial", "other"].map((index) =>
        `SELECT id FROM vector_top_k('${index}', ${this.query()}, ${k()})`
      ),
      `SELECT id FROM doc ORDER BY vector_distance_cos(e, ${this.query()}) LIMIT ${k()}`,
    ];
  }
}

function blobOf(vector: Float32Array): string {
  return `x'${new Uint8Array(vector.buffer).toHex()}'`;
}
