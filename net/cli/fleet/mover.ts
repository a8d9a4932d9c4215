/** Moves databases to one cluster. It starts new attempts, and finds out what became of a failed one. */
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../client/client.ts";
import { isWalraftError } from "../../client/mod.ts";
import { describeError } from "../terminal/describe_error.ts";
import { DependentClients } from "./dependent_clients.ts";
import { moveDatabase, type MovePlan, type RunStep } from "./move_database.ts";
import type { Peer } from "./peers.ts";
import { isUnavailable } from "./release_copies.ts";
import { stepsOf } from "./run_step.ts";
import { AccountsDiffer } from "./settings_changes.ts";
import { SettingsCopier } from "./settings_copier.ts";

export interface MoveOutcome {
  /** `unknown` means that the clusters could not be asked. They finish or abort the move themselves. */
  readonly result: "moved" | "dropped" | "failed" | "unknown";
  readonly bytes?: number;
  readonly error?: string;
}

/** An attempt fails if a leader changes or a transaction holds the write lock, which rarely happens twice. */
const ATTEMPTS_MAX = 5;
/** The client has already retried such an attempt until its timeout. */
const UNAVAILABLE_ATTEMPTS_MAX = 2;
const PAUSE_MS = 200;
/** The time limit for pings, and for the steps that end an attempt. Those run after Ctrl-C too, because clients are waiting. */
const ENDING_MS_MAX = 5_000;

export class Mover {
  /** Whether a database failed because a cluster or the store is unavailable. */
  hasGivenUp = false;
  readonly #target: Peer;
  readonly #signal: AbortSignal;
  readonly #resetsConsumers: boolean;
  readonly #copiers = new Map<Peer, SettingsCopier>();

  constructor(target: Peer, signal: AbortSignal, resetsConsumers = false) {
    this.#resetsConsumers = resetsConsumers;
    this.#target = target;
    this.#signal = signal;
  }

  copierFrom(source: Peer): SettingsCopier {
    return this.#copiers.getOrInsertComputed(source, () => new SettingsCopier(source, this.#target));
  }

  dependentsOf(name: string, source: Peer): DependentClients {
    return new DependentClients(source, name, this.#resetsConsumers);
  }

  async move(
    name: string,
    source: Peer,
    onProgress: NonNullable<MovePlan["onProgress"]>,
  ): Promise<MoveOutcome> {
    const { runtime } = Client.depsOf(source.client).runner;
    const plan = {
      name,
      to: this.#target.name,
      source: endingSteps(source),
      target: endingSteps(this.#target),
      copySettings: this.copierFrom(source).copying(name),
      dependents: this.dependentsOf(name, source),
      clock: { after: (ms: number, action: () => void) => runtime.startTimer(ms, action) },
      onProgress,
    };
    for (let [attempt, unavailableCount] = [1, 0];; attempt++) {
      let failure: unknown = new Error(
        `Cluster ${source.name} aborted the move, because its last step took too long`,
      );
      let mayRetry = true;
      try {
        const { isMoved, bytes } = await moveDatabase({ ...plan, move: crypto.randomUUID() });
        if (isMoved) return { result: "moved", bytes };
      } catch (error) {
        if (isWalraftError(error, "database_not_found")) return { result: "dropped" };
        failure = error;
        mayRetry = isUnavailable(error)
          ? ++unavailableCount < UNAVAILABLE_ATTEMPTS_MAX
          : error instanceof AccountsDiffer || isWalraftError(error) &&
              ["transaction_conflict", "view_expired", "queue_full"].includes(error.code);
      }
      if (!mayRetry || attempt === ATTEMPTS_MAX || this.#signal.aborted) {
        return await this.#outcomeOf(name, source, failure);
      }
      await sleep(attempt * PAUSE_MS);
    }
  }

  /** A step can fail after the move has been decided. The source knows whether it was. */
  async #outcomeOf(name: string, source: Peer, failure: unknown): Promise<MoveOutcome> {
    const error = this.#signal.aborted ? "interrupted" : describeError(failure);
    const call = { timeoutMs: ENDING_MS_MAX };
    const location = await source.client.locate(name, call).catch(() => undefined);
    if (location?.cluster?.name === this.#target.name) return { result: "moved" };
    if (isUnavailable(failure)) this.hasGivenUp = true;
    return { result: location === undefined ? "unknown" : "failed", error };
  }
}

function endingSteps({ client, step }: Peer): RunStep {
  const ending = stepsOf(client, { timeoutMs: ENDING_MS_MAX });
  return (name, request) => (["settle", "close", "ping"].includes(name) ? ending : step)(name, request);
}
