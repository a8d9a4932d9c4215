import assert from "node:assert/strict";
import { callText } from "../../../sql_text/call_statement.ts";
import { errorOf, SqlDatabase } from "../../../../tests/support/sql_database.ts";

interface Taken {
  readonly id: number;
  readonly lease: number;
  readonly name: string;
  readonly data: unknown;
  readonly attempt: number;
}

/** A test wrapper around one database's job queue. */
class Queue {
  readonly database: SqlDatabase;

  constructor(database: SqlDatabase) {
    this.database = database;
  }

  static async open(): Promise<Queue> {
    return new Queue(await SqlDatabase.open());
  }

  // deno-lint-ignore no-explicit-any walraft/no-any -- each procedure answers something else, which the tests compare
  call(procedure: string, input: unknown): any {
    const { rows } = this.database.execute(callText("jobs", procedure), [JSON.stringify(input)]);
    return JSON.parse(rows![0]![0] as string);
  }

  add(name: string, options = {}): number {
    return this.call("add", { name, ...options }).id;
  }

  take(names: unknown, options = {}): Taken[] {
    return this.call("take", { names, ...options }).jobs;
  }

  takeOne(names = "*"): Taken {
    const [job] = this.take(names);
    return job ?? assert.fail(`There is no job for ${names}`);
  }

  states(): Promise<unknown[][]> {
    return this.database.rows("SELECT name, state FROM sqlite_walraft_jobs ORDER BY id");
  }
}

Deno.test("a job is taken once and deleted when it is done", async () => {
  const queue = await Queue.open();
  assert.deepEqual(queue.call("take", { names: "*" }), { jobs: [], next_ms: null });
  const id = queue.add("mail.receipt", { data: { to: ["a", "ü"], big: { int64: "9007199254740993" } } });
  const job = queue.takeOne("mail.*");
  const data = { to: ["a", "ü"], big: { int64: "9007199254740993" } };
  assert.deepEqual(job, { id, lease: job.lease, name: "mail.receipt", data, attempt: 1 });
  assert.deepEqual(queue.take("*"), []);
  assert.deepEqual(await queue.states(), [["mail.receipt", "running"]]);
  queue.call("done", job);
  assert.deepEqual(await queue.states(), []);
  // The client retries as if the response had been lost.
  assert.equal(queue.call("done", job), null);
  assert.notEqual(queue.add("mail.receipt"), id);
});

Deno.test("a pattern can be a name, a topic, * or a list of patterns", async () => {
  const queue = await Queue.open();
  const names = ["mail", "mail.receipt", "mail.receipt.late", "mailing.x", "sms"];
  const found = (pattern: unknown) => {
    const jobs = queue.take(pattern, { count: 9 });
    for (const job of jobs) queue.call("done", job);
    return jobs.map(({ name }) => name);
  };
  const expected: [unknown, string[]][] = [
    ["mail", ["mail"]],
    ["mail.*", ["mail.receipt", "mail.receipt.late"]],
    [["sms", "mail.receipt"], ["sms", "mail.receipt"]],
    ["*", names],
  ];
  for (const [pattern, fitting] of expected) {
    queue.call("add", { jobs: names.map((name) => ({ name })) });
    assert.deepEqual(found(pattern), fitting);
    found("*");
  }
  for (const pattern of ["", "*mail", "mail.receipt.*", undefined, [], 7]) {
    assert.equal(errorOf(() => queue.take(pattern)).code, "bad_request", String(pattern));
  }
});

Deno.test("jobs are taken in order of priority, then due time", async () => {
  const queue = await Queue.open();
  const { clock } = queue.database;
  queue.add("later", { delay_ms: 1_000, priority: 9 });
  queue.add("second");
  queue.add("first", { priority: 3 });
  queue.add("third", { run_at: new Date(clock.wallMs() + 1) });
  clock.advance(1);
  queue.add("last", { priority: -1 });
  assert.deepEqual(queue.take("*", { count: 3 }).map(({ name }) => name), ["first", "second", "third"]);
  assert.equal(queue.takeOne().name, "last");
  assert.deepEqual(queue.call("next", { names: "later" }), { ready: 0, next_ms: 999 });
  assert.deepEqual(queue.call("take", { names: "*" }), { jobs: [], next_ms: 999 });
  clock.advance(999);
  assert.deepEqual(queue.call("next", { names: ["none", "later"] }), { ready: 1, next_ms: 0 });
  assert.equal(queue.takeOne().name, "later");
});

Deno.test("another worker can take a job whose lease expired, and the first worker gets an error", async () => {
  const queue = await Queue.open();
  const { clock } = queue.database;
  queue.add("slow", { retries: 1 });
  const first = queue.takeOne();
  clock.advance(29_000);
  assert.deepEqual(queue.call("extend", { jobs: [first], lease_ms: 5_000 }), { lost: [] });
  clock.advance(4_999);
  assert.deepEqual(queue.take("*"), []);
  clock.advance(1);
  const second = queue.takeOne();
  assert.equal(second.attempt, 2);
  for (const call of ["done", "fail"]) {
    assert.match(errorOf(() => queue.call(call, first)).message, /lease has ended/);
  }
  assert.deepEqual(queue.call("extend", { jobs: [first, second] }), { lost: [first.id] });
  clock.advance(30_000);
  // A lost worker counts toward the attempt limit, because the job itself may have crashed the worker.
  assert.deepEqual(queue.take("*"), []);
  const [failed] = queue.call("list", { state: "failed" });
  assert.match(failed.error, /worker was lost/);
});

Deno.test("a failing job is retried with backoff, and is finally kept with its error", async () => {
  const queue = await Queue.open();
  const { clock } = queue.database;
  const id = queue.add("mail", { retries: 2 });
  const pauses: unknown[] = [];
  for (let attempt = 1; attempt <= 3; attempt++) {
    const job = queue.takeOne();
    assert.equal(job.attempt, attempt);
    const { next_ms: pauseMs } = queue.call("fail", { ...job, error: `No ${attempt}` });
    pauses.push(pauseMs);
    assert.deepEqual(queue.take("*"), []);
    clock.advance(pauseMs ?? 1e9);
  }
  assert.deepEqual(pauses, [1_000, 4_000, null]);
  const [failed] = queue.call("list", { names: "mail", state: "failed" });
  assert.deepEqual([failed.id, failed.state, failed.error], [id, "failed", "No 3"]);
  assert.deepEqual(queue.call("retry", { names: "*" }), { count: 1, has_more: false });
  const again = queue.takeOne();
  assert.equal(again.attempt, 1);
  queue.call("fail", { ...again, final: true });
  assert.deepEqual(queue.call("remove", { id }), { count: 1, has_more: false });
  await assert.rejects(
    queue.states(),
    /no such table/,
    "the table is dropped so that the node can be downgraded",
  );
});

Deno.test("returning a job to the queue does not count as an attempt", async () => {
  const queue = await Queue.open();
  queue.add("mail", { retries: 0 });
  queue.call("retry", { ...queue.takeOne(), delay_ms: 10 });
  assert.deepEqual(queue.take("*"), []);
  queue.database.clock.advance(10);
  assert.equal(queue.takeOne().attempt, 1);
});

Deno.test("calls that are retried after a lost response take effect once", async () => {
  const queue = await Queue.open();
  queue.call("add", { jobs: [{ name: "mail" }, { name: "mail", unique: "u" }, { name: "mail" }] });
  const take = { names: "mail", lease: 4711 };
  const taken = queue.call("take", take);
  assert.deepEqual(queue.call("take", { ...take, again: true }), taken);
  const [job] = taken.jobs;
  assert.equal(job.lease, 4711);
  for (let i = 0; i < 2; i++) assert.equal(queue.call("fail", job).next_ms, 1_000);
  const unique = queue.takeOne();
  queue.add("mail", { unique: "u" });
  for (let i = 0; i < 2; i++) assert.equal(queue.call("done", unique), null);
  const [last] = queue.take("mail", { lease: 4712, again: true }) as [Taken];
  for (let i = 0; i < 2; i++) assert.equal(queue.call("retry", last).count, 1);
  const attempts = await queue.database.rows("SELECT state, attempt FROM sqlite_walraft_jobs ORDER BY id");
  assert.deepEqual(attempts, [["waiting", 1], ["waiting", 0], ["waiting", 0]]);
});

Deno.test("a unique job is stored once, and runs again if it was added while running", async () => {
  const queue = await Queue.open();
  const add = (data: unknown) => queue.add("sync", { unique: "customer 7", data });
  const id = add(1);
  assert.equal(add(2), id);
  assert.notEqual(queue.add("sync", { unique: "customer 8" }), id);
  const job = queue.takeOne();
  assert.deepEqual([job.id, job.data], [id, 2]);
  assert.equal(add(3), id);
  queue.takeOne();
  assert.deepEqual(queue.take("*"), []);
  queue.call("done", job);
  const again = queue.takeOne();
  assert.deepEqual([again.id, again.data, again.attempt], [id, 3, 1]);
  queue.call("fail", { ...again, final: true });
  assert.equal(add(4), id);
  assert.equal(queue.takeOne().data, 4);
});

Deno.test("the cost of taking a job does not grow with queue length or the number of names", async () => {
  const queue = new Queue(await SqlDatabase.open({ limits: { progressOperations: 10 } }));
  let looks = 0;
  Object.defineProperty(queue.database, "isCancelled", { get: () => ++looks < 0 });
  const costs = ["*", "mail.*", "mail.7", "sms.*"].map((pattern) => {
    const cost = () => {
      looks = 0;
      queue.call("retry", queue.takeOne(pattern));
      return looks;
    };
    return { pattern, cost };
  });
  const add = (from: number, options = {}) =>
    queue.call("add", {
      jobs: Array.from(
        { length: 1_000 },
        (_, i) => ({ name: `mail.${from + i}`, priority: i % 3, ...options }),
      ),
    });
  queue.add("sms.x", { priority: -1 });
  queue.call("add", { jobs: [0, 1, 2, 7].map((i) => ({ name: `mail.${i}`, priority: i % 3 })) });
  const before = costs.map(({ cost }) => cost());
  add(0);
  add(1_000);
  add(2_000, { delay_ms: 1_000, priority: 5 });
  costs.forEach(({ pattern, cost }, i) => {
    const now = cost();
    assert.ok(now < 2 * before[i]!, `${pattern}: ${now} progress checks instead of ${before[i]}`);
  });
});

Deno.test("jobs are counted by name, and a job with an expired lease counts as waiting", async () => {
  const queue = await Queue.open();
  assert.deepEqual(queue.call("count", null), []);
  for (const name of ["mail", "mail", "mail", "sms"]) queue.add(name, { retries: 0 });
  queue.add("mail", { priority: 3, delay_ms: 60_000 });
  queue.call("fail", queue.takeOne("sms"));
  queue.take("mail", { count: 2, lease_ms: 10_000 });
  const sms = { name: "sms", waiting: 0, running: 0, failed: 1 };
  assert.deepEqual(queue.call("count", null), [sms, { name: "mail", waiting: 2, running: 2, failed: 0 }]);
  queue.database.clock.advance(10_000);
  assert.deepEqual(queue.call("count", null), [sms, { name: "mail", waiting: 4, running: 0, failed: 0 }]);
});

Deno.test("the jobs taken by one call contain no more data than the limit for one job", async () => {
  const queue = await Queue.open();
  const data = "x".repeat(200_000);
  queue.call("add", { jobs: [{ name: "a", data }, { name: "a", data }] });
  assert.equal(queue.take("a", { count: 2 }).length, 1);
  assert.equal(queue.take("a", { count: 2 }).length, 1);
  const error = errorOf(() => queue.add("a", { data: data + data }));
  assert.equal(error.details.limit?.name, "job_data_length");
});

Deno.test("invalid input is rejected, and the error names the field", async () => {
  const queue = await Queue.open();
  const wrong: [string, unknown, string][] = [
    ["add", null, "name"],
    ["add", { name: "a*" }, "name"],
    ["add", { name: "a", priority: 11 }, "priority"],
    ["add", { name: "a", retries: 0.5 }, "retries"],
    ["add", { name: "a", run_at: "2026-11-21T10:00:00" }, "run_at"],
    ["add", { name: "a", run_at: 1_799_237_230 }, "run_at"],
    ["add", { name: "a", run_at: 1_799_237_230.5 }, "run_at"],
    ["add", { name: "a", run_at: 1_799_237_230_000_000 }, "run_at"],
    ["add", { name: "a", run_at: 60_000 }, "run_at"],
    ["add", { name: "a", run_at: new Date(1_799_237_230).toISOString() }, "run_at"],
    ["add", { name: "a", run_at: "2026-13-21T10:00:00Z" }, "run_at"],
    ["add", { name: "a", unique: 7 }, "unique"],
    ["add", { jobs: 7 }, "jobs"],
    ["take", { names: "*", count: 0 }, "count"],
    ["done", { id: 7 }, "lease"],
    ["remove", {}, "id"],
    ["list", { state: "gone" }, "state"],
  ];
  for (const [procedure, input, field] of wrong) {
    assert.equal(errorOf(() => queue.call(procedure, input)).details.field, field);
  }
  assert.equal(
    errorOf(() => queue.call("add", { jobs: Array(1_001).fill({ name: "a" }) })).code,
    "bad_request",
  );
});

Deno.test("clients can read the jobs table but cannot write to it", async () => {
  const queue = await Queue.open();
  queue.add("mail");
  for (const sql of ["DELETE FROM sqlite_walraft_jobs", "UPDATE sqlite_walraft_jobs SET name = 'x'"]) {
    assert.equal(errorOf(() => queue.database.execute(sql)).code, "statement_refused");
  }
  assert.deepEqual(await queue.states(), [["mail", "waiting"]]);
});

Deno.test("a worker whose job was removed gets the same result whether or not the table was dropped", async () => {
  const outcomes = async (hasOther: boolean): Promise<unknown[]> => {
    const queue = await Queue.open();
    queue.add("mail");
    const { id, lease } = queue.takeOne();
    if (hasOther) queue.add("other");
    queue.call("remove", { id });
    return ["done", "fail", "retry"].map((procedure) => {
      try {
        return queue.call(procedure, { id, lease });
      } catch (error) {
        return String(error);
      }
    });
  };
  assert.deepEqual(await outcomes(false), await outcomes(true));
});

const HOUR_MS = 3_600_000;

Deno.test("a transaction that ends a job it no longer holds fails and writes nothing", async () => {
  const losses: { readonly [how: string]: (queue: Queue, job: Taken) => unknown } = {
    "done by another worker": (queue) => {
      queue.database.clock.advance(30_000);
      queue.call("done", queue.takeOne());
    },
    "done before": (queue, job) => queue.call("done", job),
    "handed back": (queue, job) => queue.call("retry", job),
    "failed": (queue, job) => queue.call("fail", job),
    "replaced, then done": (queue, job) => {
      queue.add("pay", { unique: "u" });
      queue.call("done", job);
    },
    "removed, and its table created again": (queue, { id }) => {
      queue.call("remove", { id });
      assert.notEqual(queue.add("other"), id);
    },
  };
  const queue = await Queue.open();
  const { database } = queue;
  database.execute("CREATE TABLE payment(amount)");
  for (const [how, lose] of Object.entries(losses)) {
    queue.add("pay", { unique: "u" });
    const job = queue.takeOne();
    lose(queue, job);
    const input = [JSON.stringify(job)];
    for (const write of ["INSERT INTO payment VALUES (100)", `CALL jobs.add('{"name":"receipt"}')`]) {
      for (const procedure of ["done", "fail", "retry"]) {
        const end: [string, string[]] = [callText("jobs", procedure), input];
        assert.equal(errorOf(() => database.batch([write, end])).code, "not_found", how);
        assert.equal(errorOf(() => database.batch([end, write])).code, "not_found", how);
      }
    }
    // Workers retry this batch without an idempotency key.
    database.batch([["CALL jobs.done(?)", input], `CALL jobs.take('{"names":"*"}')`, "SELECT 1"]);
    assert.deepEqual(await database.rows("SELECT * FROM payment"), [], how);
    assert.deepEqual(queue.call("list", { names: "receipt" }), [], how);
    queue.call("remove", { names: "*" });
  }
});

Deno.test("a waiting unique job takes the time and options of its replacement", async () => {
  const queue = await Queue.open();
  const { clock } = queue.database;
  const id = queue.add("turn", { unique: "u", delay_ms: 5_000 });
  queue.add("turn", { unique: "u", delay_ms: HOUR_MS, priority: 3, retries: 1 });
  const [job] = queue.call("list", { id });
  assert.deepEqual([job.due_ms - clock.wallMs(), job.priority, job.retries], [HOUR_MS, 3, 1]);
  queue.add("turn", { unique: "u" });
  clock.advance(1);
  queue.add("other");
  clock.advance(1);
  queue.add("turn", { unique: "u" });
  assert.equal(queue.takeOne().id, id, "a job that is already due keeps its place in the queue");
});

Deno.test("a unique job that reschedules itself runs at the new time, regardless of how its run ends", async () => {
  for (const end of ["done", "fail", "retry", "crash"]) {
    const queue = await Queue.open();
    const { clock } = queue.database;
    queue.add("poll", { unique: "u" });
    const job = queue.takeOne();
    queue.add("poll", { unique: "u", data: 2, delay_ms: HOUR_MS, priority: 1 });
    assert.deepEqual(queue.call("extend", job), { lost: [] });
    if (end !== "crash") queue.call(end, job);
    clock.advance(HOUR_MS - 1);
    assert.deepEqual(queue.call("take", { names: "*" }), { jobs: [], next_ms: 1 }, end);
    clock.advance(1);
    const next = queue.takeOne();
    assert.deepEqual([next.data, next.attempt], [2, 1], end);
    queue.call("done", next);
    assert.deepEqual(await queue.states(), [], end);
  }
});

Deno.test("built-in calls reject unknown fields and suggest the right one", async () => {
  const queue = await Queue.open();
  const id = queue.add("a");
  await queue.database.writer.prepareCalls();
  const wrong: [string, unknown, RegExp][] = [
    ["jobs.remove", { names: "*", status: "failed" }, /"status" .* did you mean "state"/],
    ["jobs.remove", { names: "*", count: 1 }, /"count" is an unknown/],
    ["jobs.add", { name: "a", delayMs: 1 }, /did you mean "delay_ms"/],
    ["jobs.add", { jobs: [{ name: "a" }, { name: "a", runAt: 1 }] }, /"jobs\[1\].runAt" .* "run_at"/],
    ["jobs.add", { jobs: [{ name: "a" }], delay_ms: 1 }, /"delay_ms" is an unknown/],
    ["jobs.add", { name: "a", run_at: "2027-02-30T10:00:00Z" }, /"run_at" .* valid date/],
    ["jobs.add", { name: "a", when: "2030-01-01T00:00:00Z" }, /"when" is an unknown field/],
    ["jobs.list", { name: "b" }, /did you mean "names"/],
    ["jobs.list", "b", /must be an object/],
    ["jobs.count", { names: "b" }, /has no fields/],
    ["jobs.take", { names: "*", leaseMs: 1 }, /did you mean "lease_ms"/],
    ["jobs.retry", { names: "*", state: "waiting" }, /only failed jobs/],
    ["jobs.fail", { id, lease: 1, final: "yes" }, /"final" must be true or false/],
    ["cache.set", { key: "k", value: 1, ttl: 5 }, /did you mean "ttl_ms"/],
    ["cache.delete", { key: "k" }, /did you mean "keys"/],
    ["modules.list", { name: "m" }, /has no fields/],
    ["modules.deploy", { name: "m", hash: "h", code: "", dry_run: true }, /"dry_run" is an unknown/],
    ["timers.list", { module: "m" }, /has no fields/],
  ];
  for (const [name, input, message] of wrong) {
    assert.match(
      errorOf(() => queue.database.execute(`CALL ${name}(?)`, [JSON.stringify(input)])).message,
      message,
    );
  }
  for (const filter of [{ state: "failed" }, { names: "b" }]) {
    assert.equal(queue.call("remove", { id, ...filter }).count, 0);
  }
  assert.equal(queue.call("remove", queue.call("list", { id })[0]).count, 1);
});

Deno.test("fractional milliseconds are rounded", async () => {
  const queue = await Queue.open();
  const nowMs = queue.database.clock.wallMs();
  const id = queue.add("a", { delay_ms: 1_000.5, run_at: nowMs + 0.4 });
  assert.equal(queue.call("list", { id })[0].due_ms, nowMs + 1_001);
  queue.add("b");
  const [job] = queue.take("b", { lease_ms: 0.2 });
  assert.deepEqual(queue.call("fail", { ...job, delay_ms: 7.7 }), { next_ms: 8 });
});

Deno.test("a malformed tag is returned as sent, but wrapped for the workers of older clients", async () => {
  const queue = await Queue.open();
  const data = { object: "invoice" };
  queue.call("add", { jobs: [{ name: "a", data }, { name: "a", data }] });
  assert.deepEqual(queue.takeOne().data, data);
  for (const again of [false, true]) {
    assert.deepEqual(queue.take("a", { lease: 5, again })[0]!.data, { object: data });
  }
});
