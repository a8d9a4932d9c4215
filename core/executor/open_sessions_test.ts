import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { INSTANCE_BYTES } from "../sql/instance_pool.ts";
import { type OpenSession, OpenSessions } from "./open_sessions.ts";

/** Has space for sessions of 100 bytes in total. */
class Bench {
  scriptBytes = 0;
  readonly sessions = new OpenSessions(INSTANCE_BYTES + 100, () => this.scriptBytes);
  readonly closed: string[] = [];

  open(name: string, bytes: number, isPinned = false): OpenSession & { bytes: number } {
    const session = {
      bytes,
      memoryBytes: (): number => session.bytes,
      isPinned: () => isPinned,
      close: () => void this.closed.push(name),
    };
    this.sessions.use(session);
    return session;
  }
}

Deno.test("OpenSessions closes the least recently used sessions, except those with a transaction", () => {
  const bench = new Bench();
  bench.open("transaction", 30, true);
  const used = bench.open("used", 30);
  bench.open("unused", 30);
  bench.sessions.use(used);
  deepStrictEqual([bench.closed, bench.sessions.hasSpace], [[], false]);
  bench.open("new", 20);
  deepStrictEqual([bench.closed, bench.sessions.hasSpace], [["unused"], true]);
  bench.sessions.closeIdle();
  deepStrictEqual(bench.closed, ["unused", "used", "new"]);
});

Deno.test("OpenSessions closes a session that outgrew the limit instead of its neighbors", () => {
  const bench = new Bench();
  const neighbor = bench.open("neighbor", 30);
  const sorter = bench.open("sorter", 10);
  sorter.bytes = 1_000;
  bench.sessions.use(sorter);
  strictEqual(bench.closed.length, 0);
  bench.sessions.use(neighbor);
  deepStrictEqual(bench.closed, ["sorter"]);
});

Deno.test("OpenSessions counts the memory that is kept for procedures", () => {
  const bench = new Bench();
  bench.open("old", 30);
  bench.scriptBytes = 50;
  bench.open("new", 30);
  deepStrictEqual(bench.closed, ["old"]);
});
