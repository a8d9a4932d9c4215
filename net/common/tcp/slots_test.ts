import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { BorrowedPlaces } from "./places.ts";
import { type Slot, Slots } from "./slots.ts";

function start(connectionCountMax: number, waitingCountMax: number) {
  const [clock, closed] = [new ManualClock(), [] as string[]];
  const slots = new Slots({ clock, connectionCountMax, waitingCountMax });
  const open = (name: string, address = name): Slot =>
    slots.admit(address, (slot) => ({ slot, isEvictable: true, close: () => void closed.push(name) }))!.slot;
  return { clock, closed, slots, open };
}

Deno.test("one address cannot fill the places for waiting connections", () => {
  const { open } = start(8, 4);
  const own = ["a", "b", "c", "d"].map((name) => open(name, "10.0.0.1").isHeld);
  deepStrictEqual([own, open("10.0.0.2").isHeld], [[false, false, false, true], false]);
});

Deno.test("a waiting connection evicts a silent one only after that has had time to send its request", () => {
  const { clock, closed, open } = start(1, 1);
  const waiting = open("10.0.0.1");
  open("10.0.0.2");
  deepStrictEqual([waiting.take()?.name, closed], ["connections", []]);
  clock.advance(1_000);
  deepStrictEqual([waiting.take(), closed], [undefined, ["10.0.0.2"]]);
});

Deno.test("waiting connections get slots that another process has returned", async () => {
  const { slots, open } = start(100, 100);
  let available = 0;
  const borrowed = new BorrowedPlaces(slots.places, () => available);
  await borrowed.reserve();
  const waiting = open("10.0.0.1");
  strictEqual(waiting.take()?.name, "connections");
  available = 10;
  borrowed.trim();
  await setImmediate();
  strictEqual(waiting.take(), undefined);
});

/** Returns connections that have each taken a slot for their first request. */
function established({ open }: ReturnType<typeof start>, count: number, address?: string): Slot[] {
  return Array.from({ length: count }, (_, at) => {
    const slot = open(`client ${at}`, address ?? `10.0.1.${at}`);
    strictEqual(slot.take(), undefined);
    return slot;
  });
}

Deno.test("on a crowded port, established connections keep their slots, and a newcomer returns its own", () => {
  const port = start(100, 10);
  const [first] = established(port, 98);
  const newcomer = port.open("10.0.2.1");
  strictEqual(newcomer.take(), undefined);
  deepStrictEqual([first!.afterResponse(true), first!.isHeld], [true, true]);
  deepStrictEqual([newcomer.afterResponse(true), newcomer.isHeld], [true, false]);
  deepStrictEqual([newcomer.afterResponse(false), port.slots.places.taken], [true, 98]);
  deepStrictEqual([first!.take(), newcomer.take(), port.slots.places.taken], [undefined, undefined, 99]);
  deepStrictEqual(port.closed, []);
});

Deno.test("a newcomer on a crowded port must close if it is too large to wait, or if no place is left", () => {
  const port = start(100, 1);
  established(port, 98);
  const newcomer = port.open("10.0.2.1");
  newcomer.take();
  strictEqual(newcomer.afterResponse(false), false);
  port.open("10.0.2.2");
  strictEqual(newcomer.afterResponse(true), false);
});

Deno.test("one address crowds a port only for itself, and reaches its own limit", () => {
  const port = start(100, 10);
  established(port, 75, "10.0.0.1");
  deepStrictEqual([port.slots.isCrowded("10.0.0.1"), port.slots.isCrowded("10.0.0.2")], [true, false]);
  deepStrictEqual(port.slots.reachedLimit, { name: "connections_per_address", value: 75 });
});

Deno.test("a port reports that it is full once only spare slots are left, and then rejects connections", () => {
  let fullCount = 0;
  const limits = { connectionCountMax: 3, spareCount: 1, onFull: () => fullCount++ };
  const slots = new Slots({ ...limits, clock: new ManualClock() });
  const admit = (address: string) => slots.admit(address, () => ({ isEvictable: false, close() {} }));
  const outcomes = [1, 2, 3, 4].map((host) => [admit(`10.0.0.${host}`) !== undefined, fullCount]);
  deepStrictEqual(outcomes, [[true, 0], [true, 0], [true, 1], [false, 2]]);
});
