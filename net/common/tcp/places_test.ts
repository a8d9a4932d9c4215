import { deepEqual, equal } from "node:assert/strict";
import { Places } from "./places.ts";

/** Simulates named connections that compete for slots. */
class Guests {
  readonly places: Places;
  readonly #closed: string[] = [];

  constructor(countMax: number) {
    this.places = new Places(countMax);
  }

  /** @returns whether a slot was available, followed by the names of any evicted connections */
  arrives(name: string, address: string, isEvictable = true): [boolean, ...string[]] {
    this.#closed.length = 0;
    const hasSpace = this.places.makeSpaceFor(address);
    if (hasSpace) this.places.take({ isEvictable, close: () => this.#closed.push(name) }, address);
    return [hasSpace, ...this.#closed];
  }
}

Deno.test("Places evicts the oldest evictable connection at the limit", () => {
  const guests = new Guests(4);
  const arrivals = [
    guests.arrives("client", "10.0.0.1", false),
    guests.arrives("idle 1", "10.0.0.2"),
    guests.arrives("idle 2", "10.0.0.3"),
    guests.arrives("idle 3", "10.0.0.4"),
    guests.arrives("late", "10.0.0.5", false),
    guests.arrives("later", "10.0.0.6", false),
  ];
  deepEqual(arrivals, [[true], [true], [true], [true], [true, "idle 1"], [true, "idle 2"]]);
  equal(guests.places.taken, 4);
  deepEqual(guests.arrives("last", "10.0.0.7", false), [true, "idle 3"]);
  deepEqual(guests.arrives("too late", "10.0.0.8", false), [false], "no evictable connection is left");
});

Deno.test("Places limits one address to three quarters of the slots and evicts only its connections", () => {
  const guests = new Guests(4);
  guests.arrives("other", "10.0.0.1");
  for (const name of ["a", "b", "c"]) deepEqual(guests.arrives(name, "10.0.0.2"), [true]);
  deepEqual(guests.arrives("d", "10.0.0.2"), [true, "a"]);
  const greedy = new Guests(4);
  for (const name of ["a", "b", "c"]) greedy.arrives(name, "10.0.0.2", false);
  deepEqual(greedy.arrives("d", "10.0.0.2", false), [false], "rejected even though a slot is free");
  deepEqual(greedy.arrives("other", "10.0.0.1", false), [true]);
});

Deno.test("Places groups IPv6 addresses by network but keeps IPv4-mapped addresses separate", () => {
  const guests = new Guests(4);
  for (const address of ["2001:db8:1:2::1", "2001:db8:1:2:3:4:5:6", "2001:db8:1:2:3::"]) {
    guests.arrives(address, address, false);
  }
  deepEqual(guests.arrives("next", "2001:db8:1:2:8:8:8:8", false), [false]);
  deepEqual(guests.arrives("other", "2001:db8:1:3:8:8:8:8", false), [true]);
  const mapped = new Guests(4);
  for (const host of [1, 2, 3, 4]) {
    deepEqual(mapped.arrives(`${host}`, `::ffff:10.0.0.${host}`, false), [true]);
  }
});

Deno.test("Places frees a slot only once when a connection leaves", () => {
  const places = new Places(1);
  const connection = { isEvictable: false, close: () => {} };
  places.take(connection, "::1");
  equal(places.makeSpaceFor("::1"), false);
  places.leave(connection);
  places.leave(connection);
  equal(places.makeSpaceFor("::1"), true);
});
