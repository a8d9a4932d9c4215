import { NodeError } from "../../base/errors.ts";
import type { Quarantine } from "../../executor/quarantine.ts";
import type { Group } from "../../group/group.ts";
import { groupHandlers, mustLead, withCertificate } from "../../group/group_handlers.ts";
import type { Activities } from "../activities.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";
import { beganWithFirstRelease } from "../start/first_release.ts";
import type { Traffic } from "../traffic/traffic.ts";
import type { ForwardedMessages } from "./forwarded_messages.ts";
import type { HeldTransactions } from "./remote_transactions.ts";
import type { QueuedWrites } from "./queued_writes.ts";
import { decodeResponse, encodeRequest, type PeerHandlers } from "./peer_calls.ts";

/** A new member that takes longer to answer cannot be reached. */
const REACH_MS_MAX = 2_000;

export interface PeerHandlersDeps {
  readonly options: NodeRuntimeOptions;
  readonly group: Group;
  readonly passed: ForwardedMessages;
  readonly transactions: HeldTransactions;
  readonly activities: Activities;
  readonly traffic: Traffic;
  readonly quarantine: Quarantine;
  readonly queued: QueuedWrites;
}

/** Answers other members, and nodes that are none yet. */
export function peerHandlers(
  { options, group, passed, transactions, activities, traffic, quarantine, queued }: PeerHandlersDeps,
): PeerHandlers {
  const { clusterId, nodeId, clock, transport, disk } = options;
  const { admin, driver } = group;
  const origin = beganWithFirstRelease(disk) ? { beganWithFirstRelease: true } : {};
  return {
    ...groupHandlers(group),
    write_queued: (request, timeoutMs) => queued.add({ ...request, timeoutMs }, clock.nowMs() + timeoutMs),
    queued_write: async ({ database, key }, timeoutMs) => {
      mustLead(driver, "tell what became of a write");
      return await queued.stateOf(database, key, clock.nowMs() + timeoutMs);
    },
    pass_on: (message, timeoutMs) => passed.answer(message, timeoutMs),
    transaction: async (call, timeoutMs, from) => {
      if (call.step === "begin") mustLead(driver, "begin a transaction");
      return await transactions.answer(call, timeoutMs, from.id);
    },
    activity: ({ database }) => Promise.try(() => activities.here(database)),
    cancel: ({ database, id }) => Promise.try(() => activities.cancelHere(database, id)),
    traffic: () => Promise.try(() => traffic.here()),
    executor_ended: (ended) => {
      quarantine.learn(ended);
      return Promise.resolve(null);
    },
    who: () =>
      Promise.resolve({ kind: "member", clusterId, nodeId, reached: transport.reached(), ...origin }),
    join: async ({ birthId, ...member }, timeoutMs, from) => {
      const deadlineMs = clock.nowMs() + timeoutMs;
      mustLead(driver, "add a member");
      group.featureGate.mustAdmit(from);
      if (birthId !== undefined) await mustResponseAt(member.raftAddress, birthId, options);
      const { id, membership } = await admin.add(withCertificate(member, from), deadlineMs);
      return { clusterId, nodeId: id, membership };
    },
  };
}
/** A node that announces an address where others do not reach it would be a dead member. */
async function mustResponseAt(
  address: string,
  birthId: string,
  { addresses: { raftAddress }, identity, callOnce }: NodeRuntimeOptions,
): Promise<void> {
  const asker = { raftAddress, birthId: identity.birthId ?? "" };
  const found = await callOnce(address, "who", encodeRequest<"who">(asker, REACH_MS_MAX), REACH_MS_MAX).then(
    (bytes) => {
      const report = decodeResponse<"who">(bytes);
      return report.kind !== "member" && report.self.birthId === birthId ? undefined : "another node answers";
    },
    (error) => error instanceof Error ? error.message : String(error),
  );
  if (found === undefined) return;
  throw new NodeError(
    "timeout",
    `Cannot add a member at ${address}: the leader, at ${raftAddress}, does not reach it there (${found}); start it with an ` +
      "address that the members can connect to, --raft or --advertise-raft",
  );
}
