import type { Milliseconds } from "../../base/ids.ts";
import type { PeerAddress, Transport } from "../../base/ports.ts";
import { decodeResponse, encodeRequest } from "./peer_calls.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";
import type { MemberReport } from "../start/bootstrap.ts";
import type { KnownMembers } from "../../group/members/known_members.ts";

export type AskerDeps = Pick<NodeRuntimeOptions, "identity" | "addresses" | "callOnce">;

interface MemberSearchDeps extends AskerDeps, Pick<NodeRuntimeOptions, "clock" | "clusterId" | "join"> {
  readonly transport: Pick<Transport, "reached">;
  readonly known: Pick<KnownMembers, "others" | "found">;
}

/**
 * The interval between searches. It is longer than a successful connection attempt takes. While a node is
 * missing, each address is tried once per interval.
 */
const EVERY_MS = 2_000;
const RESPONSE_MS_MAX = 1_500;

/**
 * Finds nodes whose addresses have changed. After a restart, every node may have a new address. The search
 * contacts each address from `--join` and the Raft log, and asks the node there for its identity and the
 * peers that it can reach. The responses are only hints: each connection still verifies the cluster id, the
 * node ids, and the secret or certificate.
 */
export class MemberSearch {
  readonly #deps: MemberSearchDeps;
  #nextMs: Milliseconds;

  constructor(deps: MemberSearchDeps) {
    this.#deps = deps;
    this.#nextMs = deps.clock.nowMs() + EVERY_MS;
  }

  /** Called on every tick. */
  tick(): void {
    const { clock, known: { others }, transport } = this.#deps;
    if (clock.nowMs() < this.#nextMs) return;
    this.#nextMs = clock.nowMs() + EVERY_MS;
    const reached = transport.reached();
    const missing = others.filter(({ id }) => !reached.some((peer) => peer.id === id));
    if (missing.length > 0) void this.#search(missing, reached);
  }

  async #search(missing: readonly PeerAddress[], reached: readonly PeerAddress[]): Promise<void> {
    const { addresses: { raftAddress: own }, join, known } = this.#deps;
    const addresses = new Set([...join, ...[...missing, ...reached].map(({ raftAddress }) => raftAddress)]);
    addresses.delete(own);
    const responses = await Promise.all(
      [...addresses].map(async (address) => ({ address, ...await this.#ask(address) })),
    );
    const seen = responses.flatMap(({ reached = [] }) => reached);
    const met = responses.flatMap(({ address, nodeId }) =>
      nodeId === undefined ? [] : [{ id: nodeId, raftAddress: address }]
    );
    // If a node responded directly, prefer the address at which it responded. Its peers may report a stale
    // address, because a connection can stay open after the remote machine has failed.
    for (const [id, raftAddress] of new Map([...seen, ...met].map((peer) => [peer.id, peer.raftAddress]))) {
      if (missing.some((member) => member.id === id)) known.found({ id, raftAddress });
    }
  }

  /** Returns undefined if the address does not respond or is not a member of this cluster. */
  async #ask(address: string): Promise<MemberReport | undefined> {
    const report = await askMember(this.#deps, address);
    return report?.clusterId === this.#deps.clusterId ? report : undefined;
  }
}

/** Asks the node at an address for its identity. Returns undefined if it does not respond or has no cluster. */
export async function askMember(
  { addresses: { raftAddress }, identity: { birthId = "" }, callOnce }: AskerDeps,
  address: string,
): Promise<MemberReport | undefined> {
  try {
    const request = encodeRequest<"who">({ raftAddress, birthId }, RESPONSE_MS_MAX);
    const report = decodeResponse<"who">(await callOnce(address, "who", request, RESPONSE_MS_MAX));
    return report.kind === "member" ? report : undefined;
  } catch {
    return undefined;
  }
}
