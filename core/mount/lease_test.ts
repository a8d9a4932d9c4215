import { fail, match, rejects, strictEqual, throws } from "node:assert/strict";
import { MemoryMounts } from "../../tests/support/memory_mounts.ts";
import { mountRequest } from "../../tests/support/mounted_file.ts";
import { sleep } from "../base/async/sleep.ts";
import { acquireLease, isTransient, type StandbyOptions } from "./lease.ts";

function acquire(cluster: MemoryMounts, options: Partial<StandbyOptions> = {}) {
  const request = () => mountRequest("web1", "main");
  const defaults = { request, onWait() {}, timeoutMs: 1_000, signal: { aborted: false } };
  return cluster.finish(acquireLease(cluster.ports, { ...defaults, ...options }));
}

Deno.test("acquireLease(): only a standby waits past the timeout, until it is interrupted", async () => {
  const cluster = new MemoryMounts();
  cluster.fail("acquire", "forbidden");
  await rejects(acquire(cluster), { code: "forbidden" });
  cluster.hooks.acquire = () => Promise.reject(new TypeError("a bug"));
  await rejects(acquire(cluster, { onWait: () => fail("retried") }), TypeError);
  strictEqual(isTransient(new TypeError("a bug")), false);
  cluster.fail("acquire", "no_leader", 10);
  await rejects(acquire(cluster), { code: "no_leader" });
  cluster.fail("acquire", "database_mounted", 50);
  const signal = { aborted: false };
  strictEqual(await acquire(cluster, { signal, onWait: () => void (signal.aborted = true) }), undefined);
  (await acquire(cluster))!.check();
});

Deno.test("Lease: outlasts an election, but ends before the cluster's lease, counted from the request", async () => {
  const cluster = new MemoryMounts();
  const lease = (await acquire(cluster))!;
  cluster.fail("renew", "no_leader", 14);
  await cluster.finish(sleep(cluster.clock, 20_000));
  lease.check();
  let askedMs = 0;
  cluster.hooks.renew = () => {
    askedMs = cluster.clock.nowMs();
    cluster.fail("renew", "no_quorum", Infinity);
    return sleep(cluster.clock, 1_900);
  };
  match((await cluster.finish(lease.ended)).message, /not renewed for 8 s.*no_quorum/);
  strictEqual(cluster.clock.nowMs() - askedMs, 8_000);
});

Deno.test("Lease: a pause ends it before any timer fires, and it is never renewed afterward", async () => {
  const cluster = new MemoryMounts();
  const lease = (await acquire(cluster))!;
  cluster.clock.stall(8_000);
  throws(() => lease.check(), /was paused/);
  await cluster.finish(sleep(cluster.clock, 2_000));
  strictEqual(cluster.count("renew"), 0);
});

Deno.test("Lease: ends when the cluster cancels it, and before its release is sent", async () => {
  const cluster = new MemoryMounts();
  const canceled = (await acquire(cluster))!;
  cluster.fail("renew", "mount_lost");
  await cluster.finish(canceled.ended);
  throws(() => canceled.check(), { code: "mount_lost" });
  const lease = (await acquire(cluster))!;
  cluster.fail("release", "not_leader");
  const released = lease.release();
  throws(() => lease.check(), /has stopped/);
  await cluster.finish(released);
  strictEqual(cluster.count("release"), 2);
});

Deno.test("Lease: a renewal whose response arrives after the deadline does not count", async () => {
  const cluster = new MemoryMounts();
  const lease = (await acquire(cluster))!;
  cluster.hooks.renew = () => cluster.clock.stall(7_600);
  await cluster.finish(sleep(cluster.clock, 500));
  throws(() => lease.check(), /not renewed/);
});

Deno.test("Lease: a call that times out while this process is slow is not blamed on the network", async () => {
  const cluster = new MemoryMounts();
  const lease = (await acquire(cluster))!;
  cluster.fail("renew", "timeout", Infinity);
  await cluster.finish(sleep(cluster.clock, 600));
  cluster.clock.stall(4_000);
  const { message } = await cluster.finish(lease.ended);
  match(message, /paused or overloaded\); check the machine's load/);

  // A pause from before the last renewal does not count.
  const other = new MemoryMounts();
  const later = (await acquire(other))!;
  other.clock.stall(4_000);
  await other.finish(sleep(other.clock, 2_000));
  other.fail("renew", "timeout", Infinity);
  match((await other.finish(later.ended)).message, /check the network/);
});
