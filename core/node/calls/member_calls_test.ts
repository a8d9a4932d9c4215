import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import type { Role } from "../../raft/output.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { MemberCalls, RemoteCalls } from "./member_calls.ts";
import { encodeRequest, type PeerHandlers, type PeerMethod, servePeerCall } from "./peer_calls.ts";

/** Every write method. Type checking fails if one is missing. */
const WRITES = Object.keys(
  {
    write: true,
    write_queued: true,
  } satisfies Record<Extract<PeerMethod, `write${string}`>, true>,
);

/** Requests a leadership transfer. The fake handlers respond with the id of the node that was called. */
class Bench {
  now = 0;
  readonly driver: { role: Role; leader: number } = { role: "follower", leader: 0 };
  readonly asked: number[] = [];
  readonly doubted: number[] = [];
  /** The node that never responds. */
  hung = 0;
  remoteError: NodeError | undefined;
  readonly quorum: { loss: NodeError | undefined } = { loss: undefined };
  readonly requestBudget = { bytes: 0, bytesMax: 1_000_000, isLowered: true };
  readonly calls = new MemberCalls({
    requestBudget: this.requestBudget,
    clock: {
      nowMs: () => this.now,
      wallMs: () => 0,
      after: (delayMs, callback) => {
        queueMicrotask(() => {
          this.now += delayMs;
          this.onSleep();
          callback();
        });
        return () => {};
      },
    },
    nodeId: 1,
    electionTimeoutMs: 100,
    driver: this.driver,
    known: { httpAddressOf: () => "127.0.0.1:4002" },
    quorum: this.quorum,
    transport: { doubt: (peer) => void this.doubted.push(peer) },
    handlers: respondWith(1),
    remote: new RemoteCalls({
      call: (leader, method, body) => {
        this.asked.push(leader);
        if (leader === this.hung) return new Promise(() => {});
        if (this.remoteError !== undefined) return Promise.reject(this.remoteError);
        return servePeerCall(respondWith(leader), { id: 1 }, method, body);
      },
    }),
  });
  onSleep: () => void = () => {};

  async run(): Promise<number> {
    return (await this.calls.atLeader("transfer", {}, 1_000)).leaderId;
  }
}

function respondWith(leaderId: number): PeerHandlers {
  const respond = () => Promise.resolve({ leaderId });
  const methods = ["transfer", "snapshot_pages", ...WRITES];
  return Object.fromEntries(methods.map((method) => [method, respond])) as unknown as PeerHandlers;
}

Deno.test("MemberCalls.atLeader() runs locally on the leader and forwards from a follower", async () => {
  const bench = new Bench();
  bench.driver.leader = 2;
  strictEqual(await bench.run(), 2);
  bench.driver.role = "leader";
  strictEqual(await bench.run(), 1);
});

Deno.test("MemberCalls.atLeader() retries a call that had no effect, and follows a leader change", async () => {
  const bench = new Bench();
  bench.driver.leader = 2;
  bench.remoteError = new NodeError("not_leader", "not me");
  bench.onSleep = () => {
    bench.driver.leader = 3;
    bench.remoteError = undefined;
  };
  strictEqual(await bench.run(), 3);
  deepStrictEqual(bench.asked, [2, 3]);
});

Deno.test("MemberCalls.atLeader() does not retry a call with an unknown outcome, and reports the leader (promise 5)", async () => {
  const bench = new Bench();
  bench.driver.leader = 2;
  bench.remoteError = new NodeError("commit_unknown", "connection lost");
  await rejects(bench.run(), { code: "commit_unknown", details: { leader: "127.0.0.1:4002" } });
  strictEqual(bench.asked.length, 1);
});

Deno.test("MemberCalls.atLeader() retries reads and writes with an idempotency key", async () => {
  const write = {
    database: "main",
    kind: "execute",
    statements: [],
    format: "json",
    rowShape: "arrays",
  } as const;
  const cases = [["query", write], ["write", { ...write, idempotencyKey: "k" }], ["write", write]] as const;
  const asked = await Promise.all(cases.map(async ([method, request]) => {
    const bench = new Bench();
    bench.driver.leader = 2;
    bench.remoteError = new NodeError("commit_unknown", "connection lost");
    await rejects(bench.calls.atLeader(method as "write", request, 50), { code: "commit_unknown" });
    return bench.asked.length;
  }));
  deepStrictEqual(asked.map((count) => count > 1), [true, true, false]);
});

Deno.test("MemberCalls.atLeader() still reports an unknown outcome if the retry fails safely (promise 5)", async () => {
  const write = { idempotencyKey: "k", statements: [] } as unknown as Parameters<PeerHandlers["write"]>[0];
  const ends: ((bench: Bench) => void)[] = [
    (bench) => bench.driver.leader = 0,
    (bench) => bench.remoteError = new NodeError("queue_full", "nothing was logged"),
    (bench) => bench.quorum.loss = new NodeError("no_quorum", "nothing was logged"),
    (bench) => bench.calls.stop(),
  ];
  for (const end of ends) {
    const bench = new Bench();
    bench.driver.leader = 2;
    bench.remoteError = new NodeError("commit_unknown", "connection lost");
    bench.onSleep = () => end(bench);
    await rejects(bench.calls.atLeader("write", write, 100), { code: "commit_unknown" });
  }
  // A retry of a committed write returns the stored response. This retry fails instead, which proves that the
  // first attempt did not commit.
  const bench = new Bench();
  bench.driver.leader = 2;
  bench.remoteError = new NodeError("commit_unknown", "connection lost");
  bench.onSleep = () => bench.remoteError = new NodeError("constraint_failed", "nothing was changed");
  await rejects(bench.calls.atLeader("write", write, 100), { code: "constraint_failed" });
});

Deno.test("MemberCalls.atLeader() stops waiting for a former leader, and resends only what is safe", async () => {
  const cases = [[{ idempotencyKey: "k" }, "ok", [2, 3]], [{}, "commit_unknown", [2]]] as const;
  for (const [request, ...expected] of cases) {
    const bench = new Bench();
    bench.calls.onLeader(bench.driver.leader = bench.hung = 2);
    const response = bench.calls.atLeader("write", request as Parameters<PeerHandlers["write"]>[0], 30_000);
    bench.calls.onLeader(bench.driver.leader = 3);
    deepStrictEqual([await response.then(() => "ok", ({ code }) => code), bench.asked], expected);
  }
});

Deno.test("MemberCalls.onLeader() checks the connection to the previous leader", () => {
  const bench = new Bench();
  for (const leader of [2, 2, 3, 1]) bench.calls.onLeader(leader);
  deepStrictEqual(bench.doubted, [2, 3]);
});

Deno.test("MemberCalls.atLeader() fails at the deadline if there is no leader", async () => {
  const bench = new Bench();
  await rejects(bench.run(), { code: "no_leader" });
});

Deno.test("MemberCalls.atLeader() calls the next leader if the current one is stopping", async () => {
  const bench = new Bench();
  bench.driver.leader = 2;
  bench.remoteError = new NodeError("stopping", "nothing was logged");
  bench.onSleep = () => {
    bench.driver.leader = 3;
    bench.remoteError = undefined;
  };
  strictEqual(await bench.run(), 3);
});

Deno.test("MemberCalls.stop() fails calls that are waiting for a leader", async () => {
  const bench = new Bench();
  const waiting = bench.run();
  bench.calls.stop();
  await rejects(waiting, { code: "stopping" });
  strictEqual(bench.now <= 20, true, "the call fails immediately, not at the deadline");
});

Deno.test("MemberCalls.atLeader() fails as soon as quorum is lost", async () => {
  const bench = new Bench();
  bench.onSleep = () => {
    if (bench.now >= 100) bench.quorum.loss = new NodeError("no_quorum", "2 and 3 are silent");
  };
  await rejects(bench.run(), { code: "no_quorum" });
  strictEqual(bench.now, 100);
});

Deno.test("RemoteCalls waits for the response of a node that stops at the time limit", async () => {
  const clock = new ManualClock();
  const call = (_to: number, _method: string, _body: Uint8Array, timeoutMs: number): Promise<never> =>
    new Promise((_, reject) => {
      clock.after(timeoutMs, () => reject(new NodeError("commit_unknown", "no answer")));
      // The response arrives after the time limit plus the network delay.
      clock.after(1_050, () => reject(new NodeError("statement_timeout", "too long")));
    });
  const response = rejects(new RemoteCalls({ call }).to(2, "members", {}, 1_000), {
    code: "statement_timeout",
  });
  clock.advance(2_000);
  await response;
});

Deno.test("MemberCalls.serve() rejects only large client requests when the request budget is full", async () => {
  const { calls, requestBudget } = new Bench();
  const bodyOf = (bytes: number) =>
    encodeRequest<"snapshot_pages">({
      sessionId: 1,
      databaseId: 1,
      first: 1,
      count: 1,
      digests: new Uint8Array(bytes),
    }, 1);
  requestBudget.bytes = requestBudget.bytesMax;
  for (const method of WRITES) {
    await rejects(calls.serve({ id: 2 }, method, bodyOf(100_000)), {
      code: "queue_full",
      message: /--memory/,
    }, method);
    await calls.serve({ id: 2 }, method, bodyOf(100));
  }
  await calls.serve({ id: 2 }, "snapshot_pages", bodyOf(100_000));
  strictEqual(requestBudget.bytes, requestBudget.bytesMax);
});
