/** Tests procedure calls from the client against in-process nodes with a manual clock. */
import assert from "node:assert/strict";
import { createApp } from "../server/http/app.ts";
import type { HttpHandler } from "../server/http/http_message.ts";
import { fetchFrom } from "../embedded/app_fetch.ts";
import { HranaHttp } from "../protocols/hrana/http.ts";
import { HranaService } from "../protocols/hrana/service.ts";
import { deployment } from "../../tests/support/module_text.ts";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { openAccess } from "../../tests/support/open_access.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import type orders from "../../tests/support/orders.ts";
import { Client } from "./client.ts";
import type { Runtime } from "./calls/runtime.ts";
import type { Database } from "./database.ts";
import { isWalraftError } from "./walraft_error.ts";

const SHOP = `
  buy: ({ item }) => {
    const [row] = ask("SELECT stock FROM item WHERE id = ?", item);
    if (!row?.stock) throw Object.assign(new Error("Sold out"), { code: "sold_out" });
    ask("UPDATE item SET stock = stock - 1 WHERE id = ?", item);
    walraftPrint("one less");
    return { left: row.stock - 1 };
  },
  stock: ({ item }) => ask("SELECT stock FROM item WHERE id = ?", item)[0].stock,
  echo: (input) => input,
  add: ({ id }) => void ask("INSERT INTO item VALUES (?, 1)", id)`;

interface Fixture {
  readonly db: Database;
  readonly cluster: NodeCluster;
  /** The port and path of each request sent. */
  readonly asked: string[];
  /** Intercepts responses on their way to the client. */
  between: (response: Response) => Response;
}

async function open(size: number): Promise<Fixture> {
  const cluster = await NodeCluster.start(size);
  const { clock } = cluster.network;
  const apps = new Map<string, HttpHandler>();
  for (const { id, node } of cluster.members) {
    const access = openAccess(node, clock);
    const hrana = new HranaService(node, access, true, clock, new SeededRandom(id));
    const extensions = [new HranaHttp(hrana, "0")];
    apps.set(`${8_000 + id}`, createApp({ clock, version: "test", extensions, access }));
  }
  const fixture = { cluster, asked: [] as string[], between: (response: Response) => response };
  const runtime: Runtime = {
    fetch: async (url, init) => {
      const { port, pathname } = new URL(url);
      if (pathname.startsWith("/v1/databases/")) fixture.asked.push(port + pathname);
      const response = await fetchFrom(apps.get(port)!)(url, init);
      return pathname.includes("/call/") ? fixture.between(response) : response;
    },
    nowMs: () => clock.nowMs(),
    startTimer: (ms, callback) => clock.after(ms, callback),
    sleep: (ms) => new Promise((resolve) => void clock.after(ms, resolve)),
    random: () => 0.5,
    newIdempotencyKey: () => crypto.randomUUID(),
  };
  const db = new Client("http://127.0.0.1:8001", {}, runtime).database("main");
  await cluster.finish(db.batch([
    "CREATE TABLE item (id INTEGER PRIMARY KEY, stock INTEGER)",
    "INSERT INTO item VALUES (7, 3)",
    { sql: "CALL modules.deploy(?)", params: [deployment("orders", SHOP, ["stock", "echo"])] },
  ]));
  return Object.assign(fixture, { db });
}

Deno.test("a module's procedures can be called as methods", async () => {
  const { db, cluster } = await open(2);
  const printed: string[] = [];
  const shop = db.module<typeof orders>("orders", { onPrinted: (lines) => printed.push(lines) });
  const { left } = await cluster.finish(shop.buy({ item: 7 }));
  assert.equal(left, 2);
  assert.deepEqual(printed, ["one less"]);
  const past = db.module<typeof orders>("orders", { asOf: db.lastIndex });
  await cluster.finish(shop.buy({ item: 7 }));
  assert.equal(await cluster.finish(shop.stock({ item: 7 })), 1);
  assert.equal(await cluster.finish(past.stock({ item: 7 })), 2);
  assert.equal(await cluster.finish(db.module("orders", { level: "index" }).stock!({ item: 7 })), 1);
  await assert.rejects(cluster.finish(past.buy({ item: 7 })), (error) => isWalraftError(error, "read_only"));
  await cluster.close();
});

Deno.test("procedure inputs and results round-trip, including in a transaction", async () => {
  const { db, cluster } = await open(1);
  const values = [
    {
      bytes: new Uint8Array([0, 255]),
      big: 2n ** 80n,
      far: [Infinity, -0],
      text: "a\0\u{1f600}",
      nothing: null,
    },
    { int64: "5" },
    { base64: "no bytes" },
    "x",
    7,
    null,
  ];
  for (const value of values) {
    assert.deepStrictEqual(await cluster.finish(db.module("orders").echo!(value)), value);
    const inside = db.transaction((tx) => tx.module("orders").echo!(value));
    assert.deepStrictEqual(await cluster.finish(inside), value);
  }
  assert.equal(await cluster.finish(db.module("orders").echo!()), null);
  await cluster.close();
});

Deno.test("a call whose response is lost is retried and runs only once", async () => {
  const fixture = await open(1);
  const { db, cluster } = fixture;
  let isLost = false;
  fixture.between = (response) => {
    if (isLost) return response;
    isLost = true;
    throw new TypeError("connection reset");
  };
  assert.deepEqual(await cluster.finish(db.module<typeof orders>("orders").buy({ item: 7 })), { left: 2 });
  assert.equal(await cluster.finish(db.module<typeof orders>("orders").stock({ item: 7 })), 2);
  isLost = false;
  const unsafe = db.module<typeof orders>("orders", { idempotencyKey: false });
  await assert.rejects(cluster.finish(unsafe.buy({ item: 7 })), (error) => {
    assert(isWalraftError(error, "network_error"));
    assert.equal(error.mayHaveCommitted, true);
    return true;
  });
  await cluster.close();
});

Deno.test("a procedure's error includes the thrown value, including in a transaction", async () => {
  const { db, cluster } = await open(2);
  const isSoldOut = (error: unknown) => {
    assert(isWalraftError(error, "procedure_failed"));
    assert.equal(error.message, "orders.buy failed: Sold out");
    assert.equal(error.retry, "never");
    assert.equal(error.details.thrown?.code, "sold_out");
    return true;
  };
  await assert.rejects(cluster.finish(db.module<typeof orders>("orders").buy({ item: 8 })), isSoldOut);
  await cluster.finish(db.transaction(async (tx) => {
    const { buy } = tx.module<typeof orders>("orders");
    assert.deepEqual(await buy({ item: 7 }), { left: 2 });
    await assert.rejects(buy({ item: 8 }), isSoldOut);
  }));
  const undone = db.transaction(async (tx) => {
    await tx.module("orders").add!({ id: 9 });
    throw new Error("no");
  });
  await assert.rejects(cluster.finish(undone), /no/);
  assert.equal((await cluster.finish(db.query("SELECT id, stock FROM item"))).rows.length, 1);
  await cluster.close();
});
