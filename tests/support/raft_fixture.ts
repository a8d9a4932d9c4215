/** A single Raft node for unit tests. The test supplies its inputs and inspects the messages that it sends. */
import type { NodeId } from "../../core/base/ids.ts";
import type { Membership } from "../../core/raft/membership.ts";
import type { AppendMessage, Entry, Message } from "../../core/raft/message.ts";
import type { RaftOptions } from "../../core/raft/options.ts";
import type { Output, RaftEvent, ReadState } from "../../core/raft/output.ts";
import type { Raft } from "../../core/raft/raft.ts";
import { logOf, membershipOf, type MemoryLog, RaftNode, testChainHash } from "./raft_node.ts";

export const BENCH_OPTIONS: RaftOptions = {
  id: 1,
  electionTicks: 5,
  heartbeatTicks: 1,
  appendBytesMax: 1_000,
  appendsInFlightMax: 4,
  appendBytesInFlightMax: 10_000,
  uncommittedBytesMax: 10_000,
  chainHash: testChainHash,
};

export interface BenchStart extends Partial<RaftOptions> {
  readonly membership?: Membership;
  /** The terms of the data entries that follow the first entry. */
  readonly terms?: readonly number[];
  readonly log?: MemoryLog;
  readonly term?: number;
  readonly vote?: NodeId;
  readonly commitIndex?: number;
  /** The source of randomness for the election timeout. A function that returns 0 selects the shortest timeout. */
  readonly random?: () => number;
}

type Kind = Message["kind"];

export class RaftFixture {
  readonly node: RaftNode;
  readonly outputs: Output[] = [];
  #sent: Message[] = [];

  /**
   * By default, creates node 1 of a three-node cluster. Its term and log are durable, and the first entry is
   * committed.
   */
  constructor(start: BenchStart = {}) {
    const { membership, terms, log, term, vote, commitIndex, random, ...options } = start;
    const held = log ?? logOf(membership ?? membershipOf([1, 2, 3]), terms ?? []);
    const hardState = { term: term ?? held.termAt(held.lastIndex())!, vote: vote ?? 0 };
    this.node = new RaftNode(
      { ...BENCH_OPTIONS, ...options },
      { hardState, log: held, commitIndex: commitIndex ?? Math.max(1, held.firstIndex() - 1) },
      random ?? (() => 0),
      {
        send: (message) => this.#sent.push(message),
        onOutput: (_, output) => this.outputs.push(output),
      },
    );
  }

  get raft(): Raft {
    return this.node.raft;
  }

  get status() {
    return this.raft.status();
  }

  tick(count = 1): void {
    for (let i = 0; i < count; i++) {
      this.raft.tick();
      this.node.run();
    }
  }

  /** Delivers a message. The resulting writes are not durable until `sync`. */
  receive(message: Message): void {
    this.raft.step(message);
    this.node.run();
  }

  sync(count?: number): void {
    this.node.run();
    this.node.sync(count);
    this.node.run();
  }

  /** Removes and returns the sent messages of this kind. */
  sent<K extends Kind>(kind: K): Extract<Message, { kind: K }>[] {
    const isKind = (message: Message): message is Extract<Message, { kind: K }> => message.kind === kind;
    const found = this.#sent.filter(isKind);
    this.#sent = this.#sent.filter((message) => !isKind(message));
    return found;
  }

  forget(): void {
    this.#sent = [];
    this.outputs.length = 0;
  }

  get said(): readonly Message[] {
    return this.#sent;
  }

  get events(): RaftEvent[] {
    return this.outputs.flatMap((output) => output.events);
  }

  get reads(): ReadState[] {
    return this.outputs.flatMap((output) => output.readStates);
  }

  get fork(): Output["fork"] {
    return this.outputs.find((output) => output.fork !== undefined)?.fork;
  }

  /**
   * Makes the node win an election unanimously. The new leader's first entry is then durable locally, but no
   * follower has acknowledged it.
   */
  lead(): void {
    const { id } = this.node;
    this.raft.campaign();
    this.sync();
    for (const preVote of [true, false]) {
      for (const vote of this.sent("vote")) {
        this.receive({
          kind: "vote_reply",
          from: vote.to,
          to: id,
          term: vote.term,
          preVote,
          granted: true,
        });
      }
      this.sync();
    }
    this.sync();
  }

  /** Delivers a follower's acknowledgment of all entries up to `index`. */
  acknowledge(from: NodeId, index: number): void {
    const { id } = this.node;
    const { term } = this.raft;
    this.receive({
      kind: "append_reply",
      from,
      to: id,
      term,
      index,
      rejected: false,
      hintIndex: 0,
      hintTerm: 0,
    });
  }

  heartbeatReply(from: NodeId, readRound = 0, leaseMs = 0): void {
    const { id } = this.node;
    this.receive({ kind: "heartbeat_reply", from, to: id, term: this.raft.term, readRound, leaseMs });
  }
}

/** Builds the append message that a leader with this log would send for the entries after `previousIndex`. */
export function appendFrom(
  log: MemoryLog,
  from: NodeId,
  to: NodeId,
  term: number,
  previousIndex: number,
  entries: readonly Entry[] = log.list.filter(({ index }) => index > previousIndex),
  commitIndex = 0,
): AppendMessage {
  return {
    kind: "append",
    from,
    to,
    term,
    previousIndex,
    previousTerm: log.termAt(previousIndex)!,
    previousHash: log.hashAt(previousIndex)!,
    commitIndex,
    entries,
  };
}
