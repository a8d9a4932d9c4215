import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { BorrowedPlaces, type Placed, Places, PLACES_BLOCK } from "../../common/tcp/places.ts";
import { PlacePool } from "./place_pool.ts";

/** One process's listener, with connections that cannot be evicted. */
class Listener {
  readonly places = new Places(Infinity);
  readonly borrowed: BorrowedPlaces;
  readonly open: Placed[] = [];
  requestCount = 0;

  constructor(pool: PlacePool) {
    this.borrowed = new BorrowedPlaces(this.places, (wanted) => {
      this.requestCount++;
      return Promise.resolve(pool.borrow(this, wanted));
    });
  }

  /** Returns how many of the connections were admitted. By default, each has its own address. */
  async accept(count: number, from?: string): Promise<number> {
    const before = this.open.length;
    for (let at = 0; at < count; at++) {
      await this.borrowed.reserve();
      const address = from ?? `10.0.${at >> 8}.${at & 255}`;
      if (!this.places.makeSpaceFor(address)) continue;
      this.open.push({ isEvictable: false, close: () => {} });
      this.places.take(this.open.at(-1)!, address);
    }
    return this.open.length - before;
  }
}

Deno.test("a process that borrows its slots has the same limits as a process that serves alone", async () => {
  equal(await new Listener(new PlacePool(1_000)).accept(2_000), 1_000);
  equal(await new Listener(new PlacePool(1_000)).accept(2_000, "10.0.0.1"), 750);
  equal(await new Listener(new PlacePool(8)).accept(100), 8);
});

Deno.test("BorrowedPlaces asks once per block, not once per connection", async () => {
  const listener = new Listener(new PlacePool(4_096));
  equal(await listener.accept(480), 480);
  equal(listener.requestCount, 10);
});

Deno.test("PlacePool exceeds the limit by at most one block per process", async () => {
  const pool = new PlacePool(1_000);
  const [first, second, third] = [new Listener(pool), new Listener(pool), new Listener(pool)];
  await first.accept(300);
  const count = 300 + await second.accept(2_000) + await first.accept(2_000);
  equal(count, 1_000);
  equal(await third.accept(2_000), PLACES_BLOCK);
  deepStrictEqual([await first.accept(1), await second.accept(1)], [0, 0]);
});

Deno.test("other processes get the slots of closed connections and of a process that exited", async () => {
  const pool = new PlacePool(1_000);
  const [first, second] = [new Listener(pool), new Listener(pool)];
  await first.accept(1_000);
  for (const connection of first.open) first.places.leave(connection);
  first.borrowed.trim();
  const count = await second.accept(2_000);
  ok(count >= 1_000 - 2 * PLACES_BLOCK && count < 1_000, `${count}`);
  pool.release(first);
  equal(count + await second.accept(2_000), 1_000);
});
