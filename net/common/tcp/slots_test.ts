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
