import { deepStrictEqual, ok } from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import type { ChangesOptions } from "./changes.ts";

Deno.test("a position from another history causes a reset, even if this log has reached it", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async (fixture) => {
    const db = fixture.client.database("main");
    const read = (options: ChangesOptions): Promise<string[]> =>
      Array.fromAsync(
        db.changes({ ...options, follow: false }),
        (each) => each.op === "reset" ? each.reason : each.op,
      );
    await db.execute("INSERT INTO t VALUES (1)");
    const [first] = await Array.fromAsync(db.changes({ after: 0, follow: false }));
    const { position, history } = first!;
    ok(history !== undefined);
    const after = position.replace(`@${history}`, "");
    deepStrictEqual(await read({ after: `${after}@another` }), ["replaced"]);
    deepStrictEqual(await read({ after: position, history: "another" }), []);
    deepStrictEqual(await read({ after, history: "another" }), ["replaced"]);
    await db.consumers.create("search");
    const { index } = await db.execute("INSERT INTO t VALUES (2)");

    for (const stored of [{ after: position }, { after, history }, { after }]) {
      deepStrictEqual(await read(stored), ["insert"]);
    }
    deepStrictEqual(await read({ after, history: "another" }), ["replaced"]);
    deepStrictEqual(await read({ after: 0, history: "another" }), ["insert", "insert"]);
    for await (const reset of db.changes({ after: index, history: "another", consumer: "search" })) {
      deepStrictEqual([reset.op, reset.history], ["reset", history]);
      break;
    }
    deepStrictEqual(await read({ consumer: "search" }), ["insert"]);
  }));
