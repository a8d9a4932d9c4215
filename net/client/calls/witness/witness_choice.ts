/**
 * Chooses the witness of a cluster's linearizable reads. This affects only their speed. Now and then, a read starts a
 * survey, for which nothing waits: the leader lists its possible witnesses after a read round, and those nodes are asked
 * at the same moment. A node that answers before the leader is quicker than any read with a round.
 */
import type { MemberInfo } from "../../cluster/cluster_types.ts";
import type { Runtime } from "../runtime.ts";
import type { CallSocket } from "../socket/call_socket.ts";
import { toHintedUrl } from "../topology.ts";
import { Question } from "./question.ts";
import { type Witness, WitnessCheck } from "./witness_check.ts";

/** A linearizable read that is about to be sent to the leader. */
export interface LeaderRead {
  readonly runtime: Pick<Runtime, "nowMs" | "startTimer">;
  readonly startMs: number;
  readonly token: string | undefined;
  readonly leader: CallSocket;
  /** Returns a node's socket, or why there is none. */
  readonly socketFor: (url: string) => CallSocket | string;
}

/** Surveys add a round to at most one in this many reads, and cost a short-lived client nothing. */
const READS_PER_SURVEY = 8;
/** The interval between surveys while a witness is in use. It limits how long a witness that became slow is used. */
const STEADY_PAUSE_MS = 250;
/** Otherwise, the interval doubles, because a cluster may never have a useful witness. */
const PAUSE_MS = { min: 1, max: 1_000 } as const;

export class WitnessChoice {
  #urlsById: ReadonlyMap<number, string | undefined> = new Map();
  /** The nodes that the leader listed in the last survey. */
  #listedUrls: readonly string[] = [];
  /** The nodes that answered before the leader in the last survey, quickest first. */
  #quick: readonly Witness[] = [];
  #chosen: Witness | undefined;
  #check: WitnessCheck | undefined;
  #readCount = 0;
  #isSurveying = false;
  #surveyedMs = -Infinity;
  #pauseMs: number = PAUSE_MS.min;

  /** @param from the URL of the node that listed the members */
  onMembers(from: string, members: readonly Pick<MemberInfo, "id" | "httpAddress">[]): void {
    this.#urlsById = new Map(members.map(({ id, httpAddress }) => [id, toHintedUrl(httpAddress, from)]));
  }

  /** Returns undefined if the leader must confirm the read. */
  checkFor(read: LeaderRead): WitnessCheck | undefined {
    if (++this.#readCount >= READS_PER_SURVEY && this.#isSurveyDue(read.startMs)) this.#survey(read);
    const witness = this.#chosen;
    if (witness === undefined) return undefined;
    const socket = witnessSocket(read, witness.url);
    if (socket === undefined) return void this.#drop();
    if (this.#check?.isOpenFor(witness, socket)) return this.#check;
    const { runtime, token } = read;
    return this.#check = new WitnessCheck(witness, socket, { runtime, token, onUseless: this.#drop });
  }

  readonly #drop = (): void => {
    this.#chosen = undefined;
    this.#quick = [];
  };

  #isSurveyDue(nowMs: number): boolean {
    const isSteady = this.#chosen !== undefined && this.#quick.includes(this.#chosen);
    return !this.#isSurveying && nowMs - this.#surveyedMs >= (isSteady ? STEADY_PAUSE_MS : this.#pauseMs);
  }

  #survey(read: LeaderRead): void {
    const { runtime, startMs, token, leader } = read;
    const answered: Witness[] = [];
    const questions = this.#listedUrls.flatMap((url) => {
      const socket = witnessSocket(read, url);
      const onAnswer = (claim: string): void =>
        void answered.push({ url, claim, roundTripMs: runtime.nowMs() - startMs });
      return socket === undefined ? [] : [new Question("term", socket, token, { onAnswer }).send()];
    });
    const onAnswer = (list: string): void => {
      const claims = list === "" ? [] : list.split(",");
      this.#listedUrls = claims.flatMap((claim) => this.#urlsById.get(parseInt(claim)) ?? []);
      this.#choose(answered.filter(({ claim }) => claims.includes(claim)));
      for (const question of questions) question.cancel();
      [this.#isSurveying, this.#surveyedMs, this.#readCount] = [false, runtime.nowMs(), 0];
    };
    this.#isSurveying = true;
    new Question("witnesses", leader, token, { onAnswer }).send();
  }

  /** One pause of any process can decide a survey, so it takes two in a row to gain or lose the witness. */
  #choose(quick: readonly Witness[]): void {
    const [before, chosen] = [this.#quick, this.#chosen];
    const steady = quick.find((witness) => includes(before, witness));
    const isKept = chosen !== undefined && (includes(quick, chosen) || includes(before, chosen));
    this.#chosen = steady ?? (isKept ? chosen : undefined);
    this.#quick = quick;
    // A witness that fails before its next survey does not reset the pause.
    const hasLasted = chosen !== undefined && steady !== undefined;
    this.#pauseMs = hasLasted ? PAUSE_MS.min : Math.min(PAUSE_MS.max, 2 * this.#pauseMs);
  }
}

function includes(witnesses: readonly Witness[], { claim }: Witness): boolean {
  return witnesses.some((other) => other.claim === claim);
}

function witnessSocket({ socketFor }: LeaderRead, url: string): CallSocket | undefined {
  const socket = socketFor(url);
  return typeof socket !== "string" && socket.hasWitnesses ? socket : undefined;
}
