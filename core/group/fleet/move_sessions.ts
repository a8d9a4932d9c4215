import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { startOver } from "./fleet_deps.ts";

/** A leader's memory of one attempt to move a database. Nothing is lost if it is forgotten. */
export interface MoveSession {
  readonly name: string;
  /** The other cluster. */
  readonly cluster: string;
  usedMs: Milliseconds;
}

export class MoveSessions<S extends MoveSession> {
  readonly #clock: Clock;
  readonly #onEnd: (session: S) => void;
  readonly #byMove = new Map<string, S>();

  constructor(clock: Clock, onEnd: (session: S) => void) {
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  /** Ends any other attempt to move the same database. */
  add(move: string, session: S): void {
    this.endFor(session.name);
    this.end(move);
    if (this.#byMove.size >= LIMITS.movesAtOnceMax) {
      const limit = { name: "movesAtOnceMax", value: LIMITS.movesAtOnceMax };
      const message =
        `Cannot move ${session.name}: ${limit.value} other moves are in progress; try again later`;
      throw new NodeError("queue_full", message, { limit });
    }
    this.#byMove.set(move, session);
    this.use(move);
  }

  has(move: string): boolean {
    return this.#byMove.has(move);
  }

  /** @throws NodeError if the attempt has ended */
  use(move: string): S {
    const session = this.#byMove.get(move);
    if (session === undefined) {
      throw startOver(
        "the database",
        "the leader changed, or the attempt was idle or was replaced by another",
      );
    }
    session.usedMs = this.#clock.nowMs();
    return session;
  }

  values(): S[] {
    return [...this.#byMove.values()];
  }

  end(move: string): void {
    const session = this.#byMove.get(move);
    this.#byMove.delete(move);
    if (session !== undefined) this.#onEnd(session);
  }

  endFor(database: string): void {
    this.#endIf(({ name }) => name === database);
  }

  endIdle(): void {
    const sinceMs = this.#clock.nowMs() - LIMITS.moveIdleMsMax;
    this.#endIf(({ usedMs }) => usedMs < sinceMs);
  }

  endAll(): void {
    this.#endIf(() => true);
  }

  #endIf(isEnded: (session: S) => boolean): void {
    for (const [move, session] of this.#byMove) if (isEnded(session)) this.end(move);
  }
}
