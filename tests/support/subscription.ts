import { ok } from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import { toRows } from "../../core/base/settings.ts";
import type { Live, LiveRequest, LiveUpdate } from "../../core/service/live.ts";

/** Subscribes to a query, and records what the listener receives. */
export class Subscription {
  readonly updates: LiveUpdate[] = [];
  /** The latest result. */
  rows: unknown[][] | undefined;
  error: NodeError | undefined;
  readonly stop: () => void;

  constructor(node: Live, sql: string, options: Partial<LiveRequest> = {}) {
    const defaults = {
      level: "linearizable",
      timeoutMs: 10_000,
      format: "json",
      rowShape: "arrays",
    } as const;
    this.stop = node.live({ database: "main", sql, parameters: [], ...defaults, ...options }, (update) => {
      ok(this.error === undefined, "an error ends a subscription");
      if (update instanceof NodeError) return void (this.error = update);
      ok(update.index >= (this.updates.at(-1)?.index ?? 0), "indexes never decrease");
      this.updates.push(update);
      if (update.result !== undefined) this.rows = toRows(update.result.bytes);
    });
  }

  /** Whether the first update or an error has arrived. */
  get hasStarted(): boolean {
    return this.updates.length > 0 || this.error !== undefined;
  }
}
