/** The client behind a proxy that fails a few requests. */
import type { Database } from "../../../net/client/database.ts";
import type { Fault } from "../faulty_proxy.ts";
import type { Program } from "../program.ts";

/** Returns a program in which the first two attempts of a query and a write meet each fault. */
function calls(name: string, faults: readonly Fault[]): Program {
  return {
    name,
    async run({ db: direct, note, rows, proxied }) {
      await direct.execute("CREATE TABLE t (x)");
      const { proxy, db } = await proxied();
      for (const fault of faults) {
        const insert = `INSERT INTO t VALUES ('${fault}')`;
        proxy.fail(fault, fault);
        await note(`query after ${fault}`, db.first("SELECT 1 AS one"));
        proxy.fail(fault, fault);
        await note(`write after ${fault}`, db.execute(insert).then(({ changes }) => changes));
      }
      await note("rows", rows("SELECT x FROM t"));
    },
  };
}

/** Each subscription yields something for every row that is inserted into `t`. */
const SUBSCRIPTIONS: Readonly<Record<string, (db: Database, after: number) => AsyncIterable<unknown>>> = {
  "live query": (db) => db.live("SELECT count(*) AS n FROM t"),
  async *"change feed"(db, after) {
    for await (const change of db.changes({ after })) {
      yield change.op === "reset" ? change.reason : change.new;
    }
  },
  async *"job worker"(db) {
    for await (const job of db.jobs("mail.*")) yield await job.done().then(() => job.data);
  },
};

/** Returns a program in which each subscription loses its connection, and meets the faults when it reconnects. */
function subscriptions(name: string, faults: readonly Fault[]): Program {
  return {
    name,
    async run({ db: direct, note, proxied }) {
      await direct.execute("CREATE TABLE t (x INTEGER PRIMARY KEY)");
      // Until the feed's first read, any query can discard the history after a position.
      await Array.fromAsync(direct.changes({ follow: false }));
      const { proxy, db } = await proxied();
      for (const [label, subscribe] of Object.entries(SUBSCRIPTIONS)) {
        const write = (n: number): Promise<unknown> =>
          label === "job worker"
            ? direct.jobs.add("mail.x", n)
            : direct.execute("INSERT INTO t DEFAULT VALUES");
        const after = direct.lastIndex;
        await write(1);
        proxy.fail();
        const items = subscribe(db, after)[Symbol.asyncIterator]();
        const next = (): Promise<unknown> => items.next().then(({ value }) => value);
        await note(`${label} at first`, next());
        proxy.fail(...faults);
        proxy.disconnect();
        await write(2);
        await note(`${label} afterward`, next());
        await items.return?.();
      }
    },
  };
}

export const FAULT_PROGRAMS: readonly Program[] = [
  calls("calls meet broken connections", ["reset", "lost", "truncated"]),
  calls("calls meet a proxy's error pages", [404, 429, 500, 502, 503, 504]),
  calls("calls meet temporary redirects", [302, 303, 307]),
  subscriptions("subscriptions meet an unavailable node", ["reset", 503]),
  subscriptions("subscriptions meet temporary redirects", [302, 307]),
];
