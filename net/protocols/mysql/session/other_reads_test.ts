import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { OtherReads } from "./other_reads.ts";

const N = "SELECT n FROM t";

class Fixture {
  nowMs = 0;
  readonly closed: string[] = [];
  readonly reads = new OtherReads(
    { describeDatabase: () => Promise.resolve({ index: 1 }) } as unknown as Databases,
    { nowMs: () => this.nowMs } as Clock,
  );

  async keep(name: string): Promise<void> {
    this.reads.noteBegin(name);
    await this.reads.keep(
      name,
      { close: () => Promise.resolve(void this.closed.push(name)) } as unknown as Session,
    );
  }

  async write(name: string): Promise<void> {
    await this.reads.requireValidReads(name, () => Promise.resolve(), () => Promise.resolve());
  }
}

Deno.test("the 17th snapshot closes the oldest, whose database the transaction can no longer change", async () => {
  const fixture = new Fixture();
  for (let at = 0; at <= 16; at++) await fixture.keep(`d${at}`);
  deepStrictEqual(fixture.closed, ["d0"]);
  await rejects(fixture.write("d0"), { number: 1235 });
  await fixture.write("d1");
  await fixture.reads.close();
  strictEqual(fixture.closed.length, 17);
  await fixture.write("d0");
});

Deno.test("after a spooled result, a database whose snapshot expired cannot be read again", async () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  const names = ["read", "unread", "spooled"];
  for (const name of names) await fixture.keep(name);
  reads.admitRead("read", N);
  reads.admitRead("unread", "SELECT 1");
  fixture.nowMs = LIMITS.transactionAloneMsMax - 1;
  await reads.closeIfOld("read");
  deepStrictEqual(fixture.closed, []);
  reads.noteSpooledPart("spooled");
  fixture.nowMs++;
  for (const name of names) await reads.closeIfOld(name);
  deepStrictEqual(fixture.closed, ["read", "unread"]);
  throws(() => reads.admitRead("read", N), { code: "view_expired" });
  for (const name of ["unread", "unread"]) reads.admitRead(name, N);
  await reads.close();
  reads.admitRead("read", N);
});

Deno.test("reads under a write lock that had already timed out allow no later write", async () => {
  const fixture = new Fixture();
  const session = { isolation: "serializable", transaction: { blocksWriters: false }, run: () => undefined };
  await fixture.reads.unlock("main", session as unknown as Session);
  await rejects(fixture.write("main"), { number: 1235 });
});

Deno.test("a write is checked against what the transaction read before it switched databases", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await sessions.createDatabase("shop");
  // RAND() takes the write lock, which USE releases.
  for (const read of [N, "SELECT n, RAND() FROM t"]) {
    for (const isChanged of [true, false]) {
      await a.run("BEGIN", read, "USE shop");
      if (isChanged) await b.run("UPDATE t SET n = n + 1");
      await a.expect("USE main; UPDATE t SET n = 0", isChanged ? 1213 : "ok");
      if (isChanged) await b.run("SELECT n FROM t FOR UPDATE NOWAIT");
      await a.run("ROLLBACK");
    }
  }
  await a.run("BEGIN", "SELECT n FROM shop.t");
  await b.run("UPDATE shop.t SET n = 11");
  await a.expect("SELECT n FROM shop.t", "10");
  await a.expect("COMMIT; SELECT n FROM shop.t", "11");
});
