import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { FileSession } from "../engine/file_session.ts";
import { dumpRows } from "./dump_rows.ts";
import { dumpedReal } from "./dumped_real.ts";

const SCALARS = [
  "NULL",
  "0",
  "-9223372036854775808",
  "-0.0",
  "1e999",
  "2.0",
  "366.332414",
  "3e-300",
  "''",
  "x''",
];
const CODES = [1, 10, 13, 39, 44, 92, 97, 114, 233, 0xfeff, 0x1f600];
const COLUMNS = ["a", "b", "c", "d"];

function valueOf(random: SeededRandom): string {
  const bytes = `x'${random.bytes(random.integer(1, 4)).toHex()}'`;
  if (random.chance(0.001)) {
    const long = random.pick(["zeroblob(40000)", "hex(zeroblob(20000))"]);
    return random.pick([`CAST(${bytes} AS TEXT)`, "char(65533)", "char(55357)", "char(97, 0, 98)", long]);
  }
  const text = `char(${Array.from({ length: random.integer(1, 5) }, () => random.pick(CODES))})`;
  return random.pick([random.pick(SCALARS), String(random.integer(-1e6, 1e6) / 7), bytes, text]);
}

Deno.test("dumped rows keep their values and rowids, including long values and unusual text", async () => {
  const path = Deno.makeTempFileSync();
  using _removal = { [Symbol.dispose]: () => Deno.removeSync(path) };
  const random = new SeededRandom(1);
  const definition = "CREATE TABLE t (a, b TEXT COLLATE RTRIM, c REAL, d INT, padding)";
  const select = `SELECT rowid, ${COLUMNS.map((name) => `typeof(${name}), hex(${name}), ${name}`)} FROM t`;
  const rowsOf = (db: DatabaseSync): unknown[] => {
    const statement = db.prepare(select);
    statement.setReadBigInts(true);
    return statement.all();
  };
  for (let round = 0; round < 20; round++) {
    using original = new DatabaseSync(path);
    const rows = Array.from({ length: 500 }, () => `(${COLUMNS.map(() => valueOf(random))}, zeroblob(1000))`);
    original.exec(`DROP TABLE IF EXISTS t; ${definition}; INSERT INTO t VALUES ${rows}`);
    original.exec(`DELETE FROM t WHERE rowid % 7 = ${round % 10}`);
    if (round % 3 === 0) {
      original.exec("INSERT INTO t (rowid) VALUES (-9223372036854775808), (9223372036854775807)");
    }
    using copy = await FileSession.openReadOnly(path);
    using loaded = new DatabaseSync(":memory:");
    loaded.exec(`${definition}; ${[...dumpRows(copy, "t", 10_000)].join("")}`);
    deepStrictEqual(rowsOf(loaded), rowsOf(original));
  }
});

Deno.test("a short decimal gets more digits exactly if it is almost halfway between two numbers", () => {
  const random = new SeededRandom(1);
  for (let count = 0; count < 20_000; count++) {
    const [digits, places] = [random.integer(1, 2 ** random.integer(1, 30)), random.integer(0, 4)];
    const padded = BigInt(String(digits).padEnd(21, "0"));
    const exponent = String(digits).length - 21 - places;
    const value = Number(`${digits}e-${places}`);
    const isSafe = [-1n, 1n].every((sign) =>
      Number(`${padded + sign * (padded / 10n ** 18n)}e${exponent}`) === value
    );
    strictEqual(dumpedReal(value).length < 18, isSafe, String(value));
  }
});
