import { strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { type RangeLock, RangeLocks } from "./range_locks.ts";

Deno.test("RangeLocks: agrees with a table of each owner's lock on each byte", () => {
  const random = new SeededRandom(1);
  const locks = new RangeLocks();
  const owners = ["a", "b", "c"].map((owner) => ({
    owner,
    bytes: new Array<RangeLock["type"]>(8).fill("unlock"),
  }));
  for (let i = 0; i < 3_000; i++) {
    const { owner, bytes } = random.pick(owners);
    const first = random.integer(0, 7);
    const last = random.pick([first, random.integer(first, 7), Infinity]);
    const type = random.pick(["read", "write", "unlock"] as const);
    const held = owners.filter((other) => other.owner !== owner).flatMap((other) =>
      other.bytes.slice(first, last + 1)
    );
    const isFree = type === "unlock" ||
      held.every((each) => each === "unlock" || each === "read" && type === "read");
    strictEqual(locks.set({ owner, handle: 0, pid: 0, first, last: Math.min(last, 7), type }), isFree);
    if (isFree) bytes.fill(type, first, last + 1);
    strictEqual(locks.writerAt(i % 8)?.owner, owners.find((each) => each.bytes[i % 8] === "write")?.owner);
  }
});
