import { assert } from "../../core/base/assert.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { LeaseOptions } from "../../core/raft/lease.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RaftOptions } from "../../core/raft/options.ts";
import type { Output, ReadState } from "../../core/raft/output.ts";
import type { CrashPoint, RaftNode } from "../support/raft_node.ts";
import { nodeText, RENAMINGS } from "./canonical_text.ts";
import type { Core } from "./core_copy.ts";
import { checkAtRest, checkOutput, checkSent } from "./local_checks.ts";
import { applyInput, crashPoints, type LocalInput } from "./local_input.ts";
import { MESSAGES_MAX, type MessageTable } from "./message_table.ts";
import { factsOf, type NodeFacts } from "./node_facts.ts";
import { isLost, type Scope } from "./scope.ts";
import { PartHashes } from "./part_hashes.ts";

/** The effect of an input on one node. */
export interface Transition {
  readonly input: LocalInput;
  readonly to: number;
  /**
   * The IDs of the messages that the node sent. A message is omitted if the scope always loses messages of
   * its kind.
   */
  readonly sent: readonly number[];
  readonly responses: readonly ReadState[];
  /** Whether the input had no effect on the node or the network. */
  readonly isNothing: boolean;
  /** A description of any violated invariant. */
  readonly violation: string | undefined;
}

interface LocalState {
  readonly text: string;
  readonly path: Path | undefined;
  /** A second path to this state, used by `proveTexts`. */
  otherPath: Path | undefined;
  readonly root: NodeId;
  readonly facts: NodeFacts;
  readonly crashPoints: readonly CrashPoint[];
  readonly transitions: Map<number, Transition>;
}

/** Inputs since the start, newest first. */
interface Path {
  readonly before: Path | undefined;
  readonly input: LocalInput;
}

const KINDS: readonly LocalInput["kind"][] = [
  "deliver",
  "sync",
  "campaign",
  "propose",
  "read",
  "tick",
  "crash",
  "transfer",
  "change",
];

/** The limits are so small that a few entries are enough to reach them. */
const OPTIONS: Omit<RaftOptions, "id" | "chainHash"> = {
  electionTicks: 2,
  heartbeatTicks: 1,
  appendBytesMax: 1,
  appendsInFlightMax: 2,
  appendBytesInFlightMax: 4,
  uncommittedBytesMax: 100,
};

const LEASE: LeaseOptions = { ms: 100, nowMs: () => 0, mayHavePromised: false };

/**
 * Interns the states of individual nodes and memoizes their transitions. Cluster states are composed of these
 * local states, so the core runs only once for each combination of local state and input.
 */
export class LocalStates {
  readonly #core: Core;
  readonly #messages: MessageTable;
  readonly #scope: Scope;
  readonly #ids = new Map<string, number>();
  readonly #states: LocalState[] = [];
  readonly hashes = new PartHashes();
  #sent: Message[] = [];
  #responses: ReadState[] = [];
  #violation: string | undefined;

  constructor(core: Core, messages: MessageTable, scope: Scope) {
    this.#core = core;
    this.#messages = messages;
    this.#scope = scope;
  }

  /** Returns the ID of a node's initial state. */
  root(id: NodeId): number {
    return this.#intern(this.#newNode(id), id, undefined);
  }

  get size(): number {
    return this.#states.length;
  }

  facts(id: number): NodeFacts {
    return this.#states[id]!.facts;
  }

  crashPoints(id: number): readonly CrashPoint[] {
    return this.#states[id]!.crashPoints;
  }

  /** Yields the known successors of a state. */
  *next(id: number): Iterable<number> {
    for (const { to } of this.#states[id]!.transitions.values()) yield to;
  }

  /** @param argument identifies the input within its kind, such as a message ID, value or read context */
  step(id: number, kind: LocalInput["kind"], argument: number, inputOf: () => LocalInput): Transition {
    const state = this.#states[id]!;
    const key = KINDS.indexOf(kind) * MESSAGES_MAX + argument;
    const known = state.transitions.get(key);
    if (known !== undefined) return known;
    const transition = this.#run(id, state, inputOf());
    state.transitions.set(key, transition);
    return transition;
  }

  /**
   * Verifies that states with the same serialization behave the same. Each state is rebuilt from a second
   * sequence of inputs, and its transitions are run again. The results differ if the serialization omits a
   * relevant field.
   * @returns a description of the first difference, or undefined if there is none
   */
  proveTexts(): string | undefined {
    for (const [id, state] of this.#states.entries()) {
      if (state.otherPath === undefined) continue;
      for (const known of state.transitions.values()) {
        const again = this.#run(id, { ...state, path: state.otherPath }, known.input);
        const isSame = again.to === known.to && again.violation === known.violation &&
          String(again.sent) === String(known.sent) &&
          JSON.stringify(again.responses) === JSON.stringify(known.responses);
        if (isSame) continue;
        return `Two nodes with the same canonical text act differently on ${
          JSON.stringify(known.input)
        }: ${state.text}`;
      }
    }
    return undefined;
  }

  #run(id: number, state: Pick<LocalState, "root" | "path">, input: LocalInput): Transition {
    const node = this.#replay(state);
    // Discard the messages that the replay sent.
    this.#sent = [];
    this.#responses = [];
    this.#violation = undefined;
    try {
      applyInput(node, input);
    } catch (error) {
      // A failed assertion in the core counts as a violation.
      this.#violation ??= error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    }
    const isBroken = this.#violation !== undefined;
    const to = isBroken ? id : this.#intern(node, state.root, { before: state.path, input });
    if (!isBroken) this.#violation = checkAtRest(this.facts(to));
    const { lost } = this.#scope;
    const sent = this.#sent.filter((each) => !isLost(each, lost)).map((each) => this.#messages.idOf(each));
    const responses = [...this.#responses];
    const violation = this.#violation;
    const isNothing = to === id && sent.length === 0 && responses.length === 0 && violation === undefined;
    return { input, to, sent, responses, isNothing, violation };
  }

  /**
   * Recreates a state by replaying its inputs. The core cannot be cloned, but replaying works because the
   * core is deterministic.
   */
  #replay(state: Pick<LocalState, "root" | "path">): RaftNode {
    const node = this.#newNode(state.root);
    const inputs: LocalInput[] = [];
    for (let path = state.path; path !== undefined; path = path.before) inputs.push(path.input);
    for (const input of inputs.reverse()) applyInput(node, input);
    return node;
  }

  #newNode(id: NodeId): RaftNode {
    const { logOf, membershipOf, RaftNode, testChainHash } = this.#core;
    const { start: { logs, term }, hasLeases } = this.#scope;
    const log = logOf(membershipOf([1, 2, 3], logs.length > 3 ? [4] : []), logs[id - 1]!);
    const disk = { hardState: { term, vote: 0 }, log, commitIndex: 1 };
    const options = { id, ...OPTIONS, chainHash: testChainHash, ...(hasLeases ? { lease: LEASE } : {}) };
    const node = new RaftNode(options, disk, () => 0.5, {
      send: (message) => {
        this.#violation ??= checkSent(node, message);
        this.#sent.push(message);
      },
      onOutput: (_, output: Output) => {
        this.#violation ??= checkOutput(node, output);
        this.#responses.push(...output.readStates);
      },
    });
    return node;
  }

  #intern(node: RaftNode, root: NodeId, path: Path | undefined): number {
    const text = nodeText(node, RENAMINGS[0]!);
    const known = this.#ids.get(text);
    if (known !== undefined) {
      const state = this.#states[known]!;
      // Record a second path to this state, unless it is just the first path plus an input that has no
      // effect.
      if (path?.before !== state.path) state.otherPath ??= path;
      return known;
    }
    const id = this.#states.length;
    assert(node.alive, "A crashed node must restart immediately");
    this.#ids.set(text, id);
    this.#states.push({
      text,
      path,
      otherPath: undefined,
      root,
      facts: factsOf(node),
      crashPoints: crashPoints(node),
      transitions: new Map(),
    });
    this.hashes.push((renaming) => `n${nodeText(node, renaming)}`);
    return id;
  }
}
