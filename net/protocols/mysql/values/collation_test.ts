import assert from "node:assert/strict";
import { ENGINE_NAMES } from "../../../../core/sql/engine.ts";
import { bareConnection } from "../../../../tests/support/bare_connection.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { GENERAL_ORDER, LATIN1_ORDER, NOCASE_ORDER, UNICODE_ORDER } from "./collation.ts";

const TEXT = new TextEncoder();
const CHARACTERS = [..."aAbBzZ09 _-[`~\0\x7féÉeßsöЯя€😀"];

function randomText(random: SeededRandom, lengthMax: number): string {
  const character = (): string =>
    random.chance(0.3) ? String.fromCharCode(random.integer(0, 0x7f)) : random.pick(CHARACTERS);
  return Array.from({ length: random.integer(0, lengthMax) }, character).join("");
}

for (const name of ENGINE_NAMES) {
  Deno.test(`${name}: SQLite orders strings exactly as each collation's compare() does`, async () => {
    const random = new SeededRandom(84);
    const connection = await bareConnection(name);
    for (const [at, order] of [NOCASE_ORDER, UNICODE_ORDER, GENERAL_ORDER, LATIN1_ORDER].entries()) {
      connection.addCollation(`c${at}`, order);
      const sql = `SELECT (?1 > ?2 COLLATE c${at}) - (?1 < ?2 COLLATE c${at})`;
      const statement = connection.prepare(sql, false).statement!;
      for (let round = 0; round < 3_000; round += 1) {
        const prefix = randomText(random, 3);
        const a = prefix + randomText(random, 2);
        const b = (random.chance(0.5) ? prefix : prefix.toUpperCase()) + randomText(random, 2);
        statement.bindText(0, a);
        statement.bindText(1, b);
        statement.step();
        const [bytes, middle] = [TEXT.encode(a + b), TEXT.encode(a).length];
        const expected = Math.sign(order.compare(bytes, 0, middle, middle, bytes.length - middle));
        assert.equal(statement.columnInteger(0), expected, JSON.stringify([at, a, b]));
        statement.reset();
        statement.clearBindings();
      }
      statement.finalize();
    }
    connection.close();
  });
}
