/**
 * The client's part in the safety of witness reads. The leader runs a query without a read round, on the client's
 * claim that a follower is still in the leader's term. The client then uses the outcome only if that follower confirms
 * the claim. A timer decides when to give up, but never whether an outcome is used.
 */
import type { Runtime } from "../runtime.ts";
import type { CallSocket } from "../socket/call_socket.ts";
import { Question, type QuestionListener } from "./question.ts";

export interface Witness {
  readonly url: string;
  /** The node's ID and term, as it gives them in an answer. */
  readonly claim: string;
  readonly roundTripMs: number;
}

export interface CheckedRead {
  onVerdict(isConfirmed: boolean): void;
}

export interface CheckDeps {
  readonly runtime: Pick<Runtime, "startTimer">;
  readonly token: string | undefined;
  /** Called if the witness did not confirm its claim, or if the leader did not need it. */
  readonly onUseless: () => void;
}

/** A late witness gets this long besides its usual round trip, because a busy machine delays any process that much. */
const PATIENCE_MS = 10;

/** One question to a witness, and the reads that depend on its answer. */
export class WitnessCheck implements QuestionListener {
  readonly witness: Witness;
  readonly deps: CheckDeps;
  isConfirmed = false;
  readonly #question: Question;
  readonly #reads: CheckedRead[] = [];
  #stopTimer: (() => void) | undefined;

  constructor(witness: Witness, socket: CallSocket, deps: CheckDeps) {
    this.witness = witness;
    this.deps = deps;
    this.#question = new Question("term", socket, deps.token, this);
  }

  /** Whether a read that has begun may share this check. The answer to a question in flight could precede the read. */
  isOpenFor(witness: Witness, socket: CallSocket): boolean {
    const question = this.#question;
    return !question.isSent && !question.isAnswered && question.socket === socket && this.witness === witness;
  }

  add(read: CheckedRead): void {
    if (this.#reads.push(read) === 1) this.#question.send();
  }

  /** Limits the remaining wait for the answer. */
  hurry(): void {
    const { deps, witness } = this;
    this.#stopTimer ??= deps.runtime.startTimer(
      PATIENCE_MS + Math.ceil(witness.roundTripMs),
      () => this.#question.cancel(),
    );
  }

  /** A long query must not run to its end before it is sent again. */
  onTick(): void {
    this.hurry();
  }

  onAnswer(answer: string): void {
    this.#stopTimer?.();
    this.isConfirmed = answer === this.witness.claim;
    if (!this.isConfirmed) this.deps.onUseless();
    for (const read of this.#reads) read.onVerdict(this.isConfirmed);
  }
}
