/** Implements `Database.consumers`. */
import { callLimits } from "./calls/call_limits.ts";
import type { Json } from "./calls/attempt.ts";
import type { QueryTarget } from "./query_calls.ts";
import { toNodeTimeoutMs } from "./values/call_arguments.ts";
import { checkOptions } from "./values/method_options.ts";
import { toNumber } from "./values/results.ts";
import type { CallOptions } from "./values/row_types.ts";
import { invalidArgument } from "./walraft_error.ts";

/** A named reader of a database's change feed. The lag and `expired` describe the node that responded. */
export interface Consumer {
  readonly name: string;
  /** The consumer has processed all changes through this index. */
  readonly position: number;
  /** When the position last moved. */
  readonly updated: Date;
  /** The amount of Raft log written since the oldest unacknowledged change. */
  readonly lagBytes: number;
  /** The age of the oldest unacknowledged change that the node still has. */
  readonly lagMs: number;
  /** Whether the node no longer has the history after `position`. */
  readonly expired: boolean;
}

/** The named consumers of a database's change feed. Every node keeps the history after their positions. */
export class Consumers {
  readonly #target: QueryTarget;

  constructor(target: QueryTarget) {
    this.#target = target;
  }

  /** Lists the consumers by name. */
  async list(options: CallOptions = {}): Promise<Consumer[]> {
    return ((await this.#call("GET", "?", options)).consumers as Json[]).map(toConsumer);
  }

  /** Creates a consumer at the current index. If the consumer already exists, returns it unchanged. */
  async create(name: string, options: CallOptions = {}): Promise<Consumer> {
    checkOptions("consumers.create", options);
    return toConsumer(await this.#call("PUT", `/${toSegment(name)}?`, options));
  }

  /**
   * Records that a consumer has processed all changes through an index, and creates the consumer if necessary.
   * A position never moves back.
   */
  async acknowledge(name: string, position: number, options: CallOptions = {}): Promise<Consumer> {
    checkOptions("consumers.acknowledge", options);
    if (!Number.isSafeInteger(position) || position < 0) {
      throw invalidArgument(`Cannot acknowledge position ${position}: pass an index from the change feed`);
    }
    return toConsumer(await this.#call("PUT", `/${toSegment(name)}?position=${position}&`, options));
  }

  /** Deletes a consumer, which releases its history. Returns whether the consumer existed. */
  async delete(name: string, options: CallOptions = {}): Promise<boolean> {
    checkOptions("consumers.delete", options);
    return (await this.#call("DELETE", `/${toSegment(name)}?`, options)).deleted === true;
  }

  #call(method: "GET" | "PUT" | "DELETE", rest: string, options: CallOptions): Promise<Json> {
    const { runner, path, defaults } = this.#target;
    const { timeoutMs = defaults.timeoutMs } = options;
    return runner.run({
      method,
      path: `${path}/consumers${rest}timeout_ms=${toNodeTimeoutMs(timeoutMs)}`,
      isWrite: method !== "GET",
      repeat: "always",
      purpose: "leader",
      ...callLimits(options, defaults.timeoutMs),
    });
  }
}

/** The node validates the name. Only names that would change the request's path are rejected here. */
function toSegment(name: string): string {
  if (typeof name === "string" && !/^\.*$/.test(name)) return encodeURIComponent(name);
  throw invalidArgument(
    `Cannot use ${JSON.stringify(name)} as a consumer name: pass a name such as "search"`,
  );
}

function toConsumer(json: Json): Consumer {
  return {
    name: json.name as string,
    position: toNumber(json.position),
    updated: new Date(json.updated as string),
    lagBytes: toNumber(json.lag_bytes),
    lagMs: toNumber(json.lag_ms),
    expired: json.expired === true,
  };
}
