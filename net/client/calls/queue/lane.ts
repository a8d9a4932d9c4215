/** The calls of one queue that start in order: its reads, or the writes to one database. */

/** A call's place in a queue. Only the queue changes it. */
export interface Place {
  state: "waiting" | "connection" | "socket" | "paused" | "ended";
  readonly deadlineMs: number;
  readonly lane: Lane;
  /** Whether the call runs in a place from the queue's reserve. */
  isReserved: boolean;
  /** Ends the wait. */
  resume?: ((isAdmitted: boolean) => void) | undefined;
}

/** Whether a call that has started must ask the queue before its next attempt. */
export function lacksConnection(place: Place | undefined): boolean {
  return place?.state === "socket" || place?.state === "paused";
}

export class Lane {
  /** Undefined for the reads. */
  readonly database: string | undefined;
  running = 0;
  unfinished = 0;
  /** The calls before `#head` have left. */
  #places: Place[] = [];
  #head = 0;
  /** Calls that lost their place on a socket. They are older than the others. */
  readonly #returned: Place[] = [];

  constructor(database: string | undefined) {
    this.database = database;
  }

  push(place: Place): void {
    this.#places.push(place);
  }

  putBack(place: Place): void {
    this.#returned.push(place);
  }

  /** Returns the first waiting call, and forgets the calls before it. */
  next(): Place | undefined {
    while (this.hasReturned && !isWaiting(this.#returned[0]!)) this.#returned.shift();
    while (this.#head < this.#places.length && !isWaiting(this.#places[this.#head]!)) {
      if (++this.#head * 2 < this.#places.length) continue;
      [this.#places, this.#head] = [this.#places.slice(this.#head), 0];
    }
    return this.#returned[0] ?? this.#places[this.#head];
  }

  /** Whether the call that `next` returned has lost its place on a socket. */
  get hasReturned(): boolean {
    return this.#returned.length > 0;
  }

  get waiting(): Place[] {
    return this.#returned.concat(this.#places.slice(this.#head)).filter(isWaiting);
  }
}

function isWaiting({ state }: Place): boolean {
  return state === "waiting";
}
