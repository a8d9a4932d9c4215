import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { INSTANCE_BYTES } from "../../sql/instance_pool.ts";
import { type OpenSession, OpenSessions } from "./open_sessions.ts";

/** Has space for sessions of 100 bytes in total. */
class Bench {
  scriptBytes = 0;
  admits = false;
  readonly sessions = new OpenSessions(INSTANCE_BYTES + 100, () => this.scriptBytes);
  readonly closed: string[] = [];

  open(name: string, bytes: number, isPinned = false): OpenSession & { bytes: number } {
    const session = {
      bytes,
      memoryBytes: (): number => session.bytes,
      isPinned: () => isPinned,
      close: () => void this.closed.push(name),
    };
    if (this.admits) this.sessions.add(session, this.sessions.admit(name));
    else this.sessions.use(session);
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

Deno.test("a full OpenSessions keeps a new session only if its database returns soon", () => {
  const bench = new Bench();
  bench.open("idle", 30);
  const busy = bench.open("busy", 30);
  bench.admits = true;
  bench.open("transaction", 10, true);
  for (const name of ["once", "twice", "other", "twice"]) bench.open(name, 10);
  bench.sessions.use(busy);
  deepStrictEqual(bench.closed, ["once", "twice", "other"]);
});

Deno.test("OpenSessions closes sessions when its limit is lowered", () => {
  const bench = new Bench();
  for (const name of ["a", "b", "c"]) bench.open(name, 30);
  bench.sessions.limit(INSTANCE_BYTES + 70);
  deepStrictEqual(bench.closed, ["a"]);
  bench.scriptBytes = 100;
  bench.open("d", 5);
  deepStrictEqual(bench.closed, ["a", "b"]);
});

Deno.test("OpenSessions keeps only the first few sessions of a migration", () => {
  const bench = new Bench();
  for (let i = 1; i <= 35; i++) bench.sessions.onSchemaChanged(bench.open(`${i}`, 1), `${i}`);
  deepStrictEqual(bench.closed, ["33", "34"]);
  bench.sessions.onSchemaChanged(bench.open("34 again", 1), "34");
  bench.open("other", 1);
  deepStrictEqual(bench.closed, ["33", "34", "35"]);
});
