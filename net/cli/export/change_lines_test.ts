import { ok, strictEqual } from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ChangeFeed } from "../../client/changes.ts";
import type { SqlParameter } from "../../client/mod.ts";
import { ChangeLines } from "./change_lines.ts";
import { toJson } from "./changes.ts";

const SCALARS = [null, 7, -(2n ** 63n), 0.1, 1e-7, 1e17, -0, { real: -3 }, Infinity, Uint8Array.of(0, 255)];
/** Most of these imitate a response's punctuation. */
const TEXTS = ['"},{"op":"', "},{", '"}],"', "}],", '{"real":3.0}', "3.0,", "\\", '"', "\n\0", "é😀", "$&"];
const TABLE = `CREATE TABLE t (id INTEGER PRIMARY KEY, op, position, real, "}],")`;

Deno.test("cutting lines from a response and printing its decoded changes give the same text", () =>
  ClientCluster.with(1, TABLE, async ({ client }) => {
    const random = new SeededRandom(1);
    const database = client.database("main");
    const valueOf = (): SqlParameter => {
      if (random.chance(0.01)) return random.pick([1e21, -1.5e300]);
      return random.pick([random.pick(SCALARS), random.pick(TEXTS), random.pick(TEXTS) + random.pick(TEXTS)]);
    };
    let cutCount = 0;
    const read = async (after: number, isCut: boolean): Promise<string> => {
      const feed = database.changes({ after, follow: false, integers: "bigint", limit: 4 });
      const lines = new ChangeLines();
      if (isCut) ChangeFeed.useParser(feed, lines);
      let text = "";
      for await (const { changes, position } of feed.batches()) {
        text += `${lines.text}${changes.map(toJson).join("")}${position}\n`;
        if (lines.text !== "") cutCount++;
      }
      return text;
    };
    for (let round = 0; round < 20; round++) {
      const { index } = await database.execute("DELETE FROM t WHERE id = 0");
      await database.batch(Array.from({ length: 10 }, () => {
        const id = random.integer(1, 20);
        return random.chance(0.2) ? { sql: "DELETE FROM t WHERE id = ?", params: [id] } : {
          sql: "REPLACE INTO t VALUES (?, ?, ?, ?, ?)",
          params: [id, ...Array.from({ length: 4 }, valueOf)],
        };
      }));
      if (round === 10) await database.execute("CREATE TABLE other (a)");
      for (const after of [0, index]) strictEqual(await read(after, true), await read(after, false));
    }
    ok(cutCount > 50, String(cutCount));
  }));
