import assert from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { sql } from "../values/sql_tag.ts";
import { isWalraftError } from "../walraft_error.ts";

const withCluster = (test: (fixture: ClientCluster) => Promise<void>) =>
  ClientCluster.with(1, "CREATE TABLE mail (item PRIMARY KEY)", test);

Deno.test("a worker loop receives jobs with their data and waits for more", () =>
  withCluster(async ({ db, cluster }) => {
    const data = { item: 7n, at: new Uint8Array([1, 2]) };
    const id = await db.jobs.add("mail.receipt", data);
    const seen: unknown[] = [];
    for await (const job of db.jobs("mail.*")) {
      seen.push([job.id, job.name, job.data, job.attempt]);
      await job.done();
      if (seen.length === 1) cluster.network.clock.after(2_000, () => void db.jobs.add("mail.late"));
      else break;
    }
    assert.deepEqual(seen, [[id, "mail.receipt", { ...data, item: 7n }, 1], [id + 1, "mail.late", null, 1]]);
    assert.deepEqual(await db.jobs.list(), []);
  }));

Deno.test("an error in the loop body counts as a failed attempt", () =>
  withCluster(async ({ db }) => {
    await db.jobs.add("mail", 1, { retries: 1 });
    for (const attempt of [1, 2]) {
      const loop = async () => {
        for await (const job of db.jobs("mail")) throw new Error(`attempt ${job.attempt}`);
      };
      await assert.rejects(loop(), { message: `attempt ${attempt}` });
    }
    const [job] = await db.jobs.list({ state: "failed" });
    assert.match(job!.error!, /without job\.done/);
    assert.equal(await db.jobs.retry({ names: "*" }), 1);
    assert.deepEqual((await db.jobs.show(job!.id))?.data, 1);
    assert.equal(await db.jobs.remove(job!.id), 1);
  }));

Deno.test("a worker renews a job's lease while it is running", () =>
  withCluster(async ({ db, cluster }) => {
    await db.jobs.add("slow");
    for await (const job of db.jobs("slow", { leaseMs: 900 })) {
      await new Promise<void>((resolve) => void cluster.network.clock.after(5_000, resolve));
      assert.equal(job.signal.aborted, false);
      const [info] = await db.jobs.list();
      assert.equal(info!.attempt, 1);
      assert.ok(info!.due!.getTime() > cluster.network.clock.wallMs());
      await job.done();
      break;
    }
  }));

Deno.test("each() runs jobs concurrently and requeues those that throw after an abort", () =>
  withCluster(async ({ db, cluster }) => {
    const ids = await db.jobs.add([1, 2, 3, 4, 5].map((data) => ({ name: "mail", data })));
    const end = new AbortController();
    let running = 0;
    let most = 0;
    const done: unknown[] = [];
    const pause = (ms: number) =>
      new Promise<void>((resolve) => void cluster.network.clock.after(ms, resolve));
    await db.jobs<number>("mail", { signal: end.signal }).each(async (job) => {
      most = Math.max(most, ++running);
      await pause(100);
      running--;
      if (job.data === 2) throw new Error("No. 2");
      if (job.data === 4) end.abort();
      if (job.data === 5) throw new Error("ended");
      done.push(job.data);
    }, { concurrency: 3 });
    assert.equal(most, 3);
    assert.deepEqual(done.sort(), [1, 3, 4]);
    const left = (await db.jobs.list()).map(({ id, attempt, error }) => [id, attempt, error?.split("\n")[0]]);
    assert.deepEqual(left, [[ids[1], 1, "Error: No. 2"], [ids[4], 0, undefined]]);
  }));

Deno.test("a transaction adds and completes jobs only if it commits", () =>
  withCluster(async ({ db }) => {
    const add = (fails: boolean) =>
      db.transaction(async (tx) => {
        await tx.jobs.add("mail", 7);
        if (fails) throw new Error("no");
      });
    await assert.rejects(add(true), { message: "no" });
    assert.deepEqual(await db.jobs.list(), []);
    await add(false);
    for await (const job of db.jobs<number>("mail")) {
      await assert.rejects(job.done((tx) => tx.run("INSERT INTO none VALUES (1)")), /no such table/);
      await job.done((tx) => tx.run(sql`INSERT INTO mail VALUES (${job.data})`));
      break;
    }
    assert.deepEqual((await db.query("SELECT item FROM mail")).rows, [{ item: 7 }]);
    assert.deepEqual(await db.jobs.list(), []);
  }));

Deno.test("a worker loop throws on a permanent error", () =>
  withCluster(async ({ db }) => {
    const loop = async () => {
      for await (const _ of db.jobs("mail.receipt.*")) assert.fail("Expected no job");
    };
    await assert.rejects(loop(), (error) => isWalraftError(error, "bad_request"));
  }));

Deno.test("done() with a transaction fails when another worker has completed the job", () =>
  withCluster(async ({ db }) => {
    await db.jobs.add("mail");
    for await (const job of db.jobs("mail")) {
      const held = [JSON.stringify(job.held)];
      await db.execute("CALL jobs.done(?)", held);
      const isLost = (error: unknown) => isWalraftError(error, "not_found");
      await assert.rejects(job.done((tx) => tx.run("INSERT INTO mail VALUES (1)")), isLost);
      await assert.rejects(job.done((tx) => tx.run("SELECT 1")), isLost);
      // Older clients send only `jobs.done` and rely on the node to detect the lost lease.
      const older = db.transaction(async (tx) => {
        await tx.run("INSERT INTO mail VALUES (2)");
        await tx.run("CALL jobs.done(?)", held);
      });
      await assert.rejects(older, isLost);
      await job.done();
      break;
    }
    assert.deepEqual((await db.query("SELECT item FROM mail")).rows, []);
  }));

Deno.test("unusual job data does not crash a worker", () =>
  withCluster(async ({ db }) => {
    const texts = ['{"object":"invoice"}', '{"int64":"x"}', '{"toString":1}', "1234567890123456789"];
    for (const text of texts) await db.execute("CALL jobs.add(?)", [`{"name":"a","data":${text}}`]);
    const end = new AbortController();
    const seen: unknown[] = [];
    await db.jobs("a", { signal: end.signal }).each((job) => {
      if (seen.push(job.data) === texts.length) end.abort();
      else throw job.data;
    });
    assert.deepEqual(seen, [...texts.slice(0, -1).map((text) => JSON.parse(text)), 1234567890123456789n]);
  }));

Deno.test("the client rejects options and values that it would otherwise drop", () =>
  withCluster(async ({ db }) => {
    const insert = "INSERT INTO mail VALUES (1)";
    const wrong: [() => Promise<unknown>, RegExp][] = [
      [() => db.jobs.add("a", null, { delay: 1 } as object), /"delay"; did you mean "delayMs"/],
      [() => db.jobs.add([{ name: "a", run_at: 1 } as never]), /did you mean "runAt"/],
      [() => db.jobs.add("a", null, { runAt: new Date(NaN) }), /runAt is an invalid Date/],
      [() => db.jobs.add("a", { to: new Set([1]) }), /data\.to is an instance of Set/],
      [() => db.jobs.remove({ names: "*", status: "failed" } as never), /did you mean "state"/],
      [() => db.jobs("a").each(() => {}, { concurency: 2 } as object), /did you mean "concurrency"/],
      [() => db.cache.set("k", 1, { ttl: 1 } as object), /did you mean "ttlMs"/],
      [() => db.cache.set("k", 1, 60 as never), /must be an object/],
      [() => db.cache.set("k", [new Map()]), /value\[0\] is an instance of Map/],
      [() => db.module("m").p!({ f: [() => 1] }), /input\.f\[0\] is a function/],
      [() => db.query("SELECT 1", [], { asof: 1 } as object), /did you mean "asOf"/],
      [() => db.execute(insert, [], { dryrun: true } as object), /did you mean "dryRun"/],
      [() => db.batch([insert], { idempotency_key: "k" } as object), /did you mean "idempotencyKey"/],
      [
        () => db.transaction((tx) => tx.run(insert), { dryRun: true } as object),
        /not support the option "dryRun"/,
      ],
      [() => db.branch("copy", { as_of: 1 } as object), /did you mean "asOf"/],
    ];
    for (const [call, message] of wrong) await assert.rejects(call, { code: "invalid_argument", message });
    const harmless: object = { requestId: 7, row: 1, timeout: 5, dry_run: false, level: "linearizable" };
    assert.equal((await db.execute(insert, [], harmless)).changes, 1);
    assert.deepEqual(await db.jobs.list(), []);
  }));

Deno.test("a loop that continues without ever having ended a job throws, and records the attempt", () =>
  withCluster(async ({ db }) => {
    await db.jobs.add("mail", 1, { retries: 0 });
    let runs = 0;
    const loop = async () => {
      for await (const _ of db.jobs("mail")) runs++;
    };
    await assert.rejects(loop(), /continued without ending job \d+ \(mail\).*call job\.done\(\)/);
    assert.deepEqual([runs, (await db.jobs.list({ state: "failed" })).length], [1, 1]);
  }));

Deno.test("a loop does not throw for a job whose lost lease it has not noticed", () =>
  withCluster(async ({ db }) => {
    for (const data of ["lost", "last"]) await db.jobs.add("mail", data);
    for await (const job of db.jobs("mail")) {
      if (job.data === "last") break;
      await db.jobs.remove(job.id);
    }
  }));

Deno.test("a loop may skip a job after it has ended another, lost the lease or been aborted", () =>
  withCluster(async ({ db }) => {
    for (const data of ["lost", "done", "skipped", "last"]) await db.jobs.add("mail", data, { retries: 0 });
    for await (const job of db.jobs("mail")) {
      if (job.data === "lost") job.lose();
      if (job.data === "done") await job.done();
      if (job.data === "last") break;
    }
    await db.jobs.add("mail", "aborted", { retries: 0 });
    const stop = new AbortController();
    for await (const _ of db.jobs("mail", { signal: stop.signal })) stop.abort();
    assert.equal((await db.jobs.list({ state: "failed" })).length, 4);
  }));
