import assert from "node:assert/strict";
import { appFixture, bodyBytes, request } from "../../../tests/support/http_fixture.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { decodeMsgpackBody } from "../api/msgpack_decode.ts";
import { encodeMsgpack } from "../api/msgpack_encode.ts";

const SHOP = `
  buy: ({ item }) => {
    const [{ stock }] = ask("SELECT stock FROM item WHERE id = ?", item);
    if (stock === 0) throw new RangeError("Sold out");
    ask("UPDATE item SET stock = stock - 1 WHERE id = ?", item);
    if (stock === 2) walraftPrint("one left");
    return { left: stock - 1 };
  },
  stock: (item) => ask("SELECT stock FROM item WHERE id = ?", item)[0].stock,
  echo: (input) => input`;

class Shop {
  readonly cluster: NodeCluster;
  readonly #apps = new Map<number, ReturnType<typeof appFixture>>();

  constructor(cluster: NodeCluster) {
    this.cluster = cluster;
  }

  static async open(size: number): Promise<Shop> {
    const shop = new Shop(await NodeCluster.start(size));
    await shop.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, stock INTEGER)");
    await shop.execute("INSERT INTO item VALUES (7, 3)");
    await shop.deploy(SHOP, ["stock", "echo"]);
    return shop;
  }

  async execute(sql: string, ...parameters: string[]): Promise<void> {
    const { id } = this.cluster.leader!;
    await this.cluster.finish(this.cluster.write(id, sql, { statements: [{ sql, parameters }] }));
  }

  deploy(procedures: string, reads: string[]): Promise<void> {
    return this.execute("CALL modules.deploy(?)", deployment("shop", procedures, reads));
  }

  /** Sends a request to node `id`, reusing one application per node. */
  async send(id: number, target: string, body?: string | Uint8Array, headers: Record<string, string> = {}) {
    const app = this.#apps.get(id) ??
      appFixture({
        access: openAccess(this.cluster.node(id), this.cluster.network.clock),
        clock: this.cluster.network.clock,
      });
    this.#apps.set(id, app);
    const parts = {
      method: "POST",
      target: new URL(target, "http://node/v1/databases/main/call/").href.slice("http://node".length),
      headers,
    };
    const response = await this.cluster.finish(
      app.app(request(body === undefined ? parts : { ...parts, body })),
    );
    return { status: response.status, bytes: await bodyBytes(response) };
  }

  async call(id: number, target: string, input?: unknown, headers?: Record<string, string>) {
    const { bytes } = await this.send(
      id,
      target,
      input === undefined ? undefined : JSON.stringify(input),
      headers,
    );
    const { time_ms: _time, ...result } = JSON.parse(new TextDecoder().decode(bytes));
    return result;
  }
}

Deno.test("a call returns the procedure's result and output on any node", async () => {
  const shop = await Shop.open(3);
  const { index, ...result } = await shop.call(1, "shop/buy", { item: 7 });
  assert.deepEqual(result, { result: { left: 2 } });
  const second = await shop.call(2, "shop/buy", { item: 7 });
  assert.deepEqual(second, { result: { left: 1 }, printed: "one left", index: second.index });
  assert(second.index > index);
  const read = await shop.call(3, "shop/stock", 7);
  assert.deepEqual(read, { result: 1, index: read.index, level: "linearizable", age_ms: 0 });
  assert.equal((await shop.call(1, "shop/echo")).result, null);
  await shop.cluster.close();
});

Deno.test("a call with a key runs once, and a retry on another node gets the original response", async () => {
  const shop = await Shop.open(2);
  const key = { "idempotency-key": "k" };
  const first = await shop.call(1, "shop/buy", { item: 7 }, key);
  const again = await shop.call(2, "shop/buy", { item: 7 }, key);
  assert.deepEqual(again, { ...first, replayed: true });
  assert.equal((await shop.call(1, "shop/buy", { item: 8 }, key)).error.code, "idempotency_mismatch");
  assert.equal((await shop.call(2, "shop/stock", 7)).result, 2);
  await shop.cluster.close();
});

Deno.test("a call with a level reads at that level and rejects procedures that write", async () => {
  const shop = await Shop.open(2);
  const { index } = await shop.call(1, "shop/buy", { item: 7 });
  await shop.call(1, "shop/buy", { item: 7 });
  await shop.cluster.advance(1_000);
  const past = await shop.call(2, `shop/stock?as_of=${index}`, 7);
  assert.deepEqual([past.result, past.level, past.index], [2, "as_of", index]);
  assert.equal((await shop.call(2, "shop/stock?level=stale", 7)).result, 1);
  const rejected = await shop.call(1, "shop/buy?level=linearizable", { item: 7 });
  assert.deepEqual([rejected.error.code, rejected.error.retry], ["read_only", "never"]);
  assert.equal((await shop.call(1, "shop/stock?index=3", 7)).error.field, "index");
  assert.equal((await shop.call(1, "shop/stock", 7)).result, 1);
  await shop.cluster.close();
});

Deno.test("a call is routed correctly after a redeploy and after a leader change", async () => {
  const shop = await Shop.open(3);
  const follower = shop.cluster.members.find((member) => member !== shop.cluster.leader)!.id;
  const buy = async () => (await shop.call(follower, "shop/buy", { item: 7 })).result;
  assert.deepEqual(await buy(), { left: 2 });
  await shop.deploy(`buy: () => "closed", stock: () => { ask("DELETE FROM item"); return 0; }`, ["buy"]);
  assert.equal(await buy(), "closed");
  assert.equal((await shop.call(follower, "shop/stock", 7)).result, 0);
  await shop.execute("INSERT INTO item VALUES (7, 3)");
  await shop.deploy(SHOP, ["stock"]);
  assert.deepEqual(await buy(), { left: 2 });
  shop.cluster.crash(shop.cluster.leader!.id);
  await shop.cluster.advance(5_000);
  for (const { id } of shop.cluster.members.filter(({ node }) => node.isReady())) {
    assert.equal(
      typeof (await shop.call(id, "shop/buy", { item: 7 })).result?.left,
      "number",
      `member ${id}`,
    );
  }
  await shop.cluster.close();
});

Deno.test("msgpack passes integers and bytes natively", async () => {
  const shop = await Shop.open(1);
  const input = { bytes: new Uint8Array([0, 255]), big: 2n ** 60n, real: 0.5, text: "é" };
  const type = { "content-type": "application/msgpack", accept: "application/msgpack" };
  const { bytes } = await shop.send(1, "shop/echo", encodeMsgpack(input), type);
  assert.deepEqual((decodeMsgpackBody(bytes) as { result: unknown }).result, input);
  const text = await shop.send(1, "shop/echo", encodeMsgpack(input), {
    "content-type": "application/msgpack",
  });
  const packed = { bytes: { base64: "AP8=" }, big: { int64: String(2n ** 60n) }, real: 0.5, text: "é" };
  assert.deepEqual(JSON.parse(new TextDecoder().decode(text.bytes)).result, packed);
  await shop.cluster.close();
});

Deno.test("a failed call reports the procedure, the error and the stack", async () => {
  const shop = await Shop.open(2);
  await shop.execute("UPDATE item SET stock = 0");
  for (const id of [1, 2]) {
    const { error } = await shop.call(id, "shop/buy", { item: 7 });
    assert.deepEqual([error.code, error.message], ["procedure_failed", "shop.buy failed: Sold out"]);
    assert.equal(error.thrown.name, "RangeError");
    assert.match(error.thrown.stack, /buy/);
  }
  const codes = async (target: string, body?: string, headers?: Record<string, string>) => {
    const { status, bytes } = await shop.send(1, target, body, headers);
    return [status, JSON.parse(new TextDecoder().decode(bytes)).error.code];
  };
  assert.deepEqual(await codes("shop/sell"), [404, "not_found"]);
  assert.deepEqual(await codes("none/sell"), [404, "not_found"]);
  assert.deepEqual(await codes("shop/b-uy"), [404, "not_found"]);
  assert.deepEqual(await codes("shop/buy", "{item:7}"), [400, "bad_request"]);
  assert.deepEqual(await codes("shop/stock", '{"item":'), [400, "bad_request"]);
  assert.deepEqual(await codes("shop/buy?rows=objects", "1"), [400, "bad_request"]);
  // Any web page can send such a request to a loopback address.
  const page = { origin: "https://elsewhere.example" };
  assert.deepEqual(await codes("shop/buy", undefined, page), [415, "unsupported_media_type"]);
  await shop.cluster.close();
});

Deno.test("a call with wait_ms gets a job that is added while it waits", async () => {
  const shop = await Shop.open(3);
  const { clock } = shop.cluster.network;
  const startMs = clock.nowMs();
  clock.after(3_000, () => void shop.call(1, "jobs/add", { name: "mail.receipt", data: 7 }));
  const { result: { jobs: [job] } } = await shop.call(2, "jobs/take?wait_ms=10000", { names: "mail.*" });
  assert.equal(job.data, 7);
  const waitedMs = clock.nowMs() - startMs;
  assert.ok(waitedMs >= 3_000 && waitedMs < 4_000, `${waitedMs} ms`);
  const none = await shop.call(3, "jobs/take?wait_ms=1000", { names: "mail.*" });
  assert.deepEqual(none.result.jobs, []);
  assert.equal((await shop.call(1, "shop/stock?wait_ms=1", 7)).error.field, "wait_ms");
});

Deno.test("a dry run of a procedure reports its changes without applying them", async () => {
  const shop = await Shop.open(2);
  const { bytes } = await shop.send(2, "shop/buy?dry_run=true", '{"item":7}');
  const { index: _, time_ms: __, ...result } = JSON.parse(new TextDecoder().decode(bytes));
  assert.deepEqual(result, {
    result: { left: 2 },
    would_change: [{ table: "item", added: 0, changed: 1, removed: 0 }],
    dry_run: true,
  });
  const stock = await shop.send(1, "shop/stock", "7");
  assert.equal(JSON.parse(new TextDecoder().decode(stock.bytes)).result, 3);
  await shop.cluster.close();
});

Deno.test("a CALL in the middle of a batch is part of it, and its error names the statement", async () => {
  const shop = await Shop.open(2);
  const batch = async (...statements: string[]) => {
    const { bytes } = await shop.send(2, "../batch", JSON.stringify({ statements }));
    return JSON.parse(new TextDecoder().decode(bytes));
  };
  const buy = `CALL shop.buy('{"item":7}') /*traceparent='00-1'*/`;
  const { results } = await batch("UPDATE item SET stock = 2", buy, "SELECT stock FROM item");
  assert.deepEqual(results.map(({ rows }: { rows?: unknown }) => rows), [
    undefined,
    [['{"left":1}', "one left"]],
    [[1]],
  ]);
  const { error } = await batch("UPDATE item SET stock = 0", buy);
  assert.deepEqual([error.code, error.statement_index], ["procedure_failed", 1]);
  assert.equal(error.message, "Statement 2 of 2: shop.buy failed: Sold out");
  assert.equal((await shop.call(1, "shop/stock", 7)).result, 1);
  await shop.deploy(`buy: () => ask("SELECT * FROM item WHER id = 7")`, []);
  const wrong = (await batch("SELECT 1", buy)).error;
  assert.deepEqual([wrong.code, wrong.offset, wrong.sql_offset], ["sql_error", undefined, undefined]);
  assert.match(wrong.message, /shop\.buy: .*near "id": syntax error/);
  await shop.cluster.close();
});

Deno.test("json=plain passes objects that look like tags, and long integers, unchanged", async () => {
  const shop = await Shop.open(1);
  const value = '{"data":{"object":{"id":1234567890123456789}}}';
  await shop.send(1, "cache/set?json=plain", `{"key":"k","value":${value}}`);
  const { bytes } = await shop.send(1, "cache/get?json=plain", '{"key":"k"}');
  assert.ok(new TextDecoder().decode(bytes).includes(`"result":${value}`));
  const tagged = { data: { object: { object: { id: { int64: "1234567890123456789" } } } } };
  assert.deepEqual((await shop.call(1, "cache/get", { key: "k" })).result, tagged);
  assert.deepEqual((await shop.call(1, "jobs/take?json=plain&wait_ms=1", { names: "*" })).result.jobs, []);
  assert.equal(
    (await shop.send(1, "cache/get?json=plain", '{"key":"k"}', { accept: "application/msgpack" })).status,
    400,
  );
  await shop.cluster.close();
});
