import type { Milliseconds } from "../../core/base/ids.ts";
import type { Node } from "../../core/node/node.ts";
import type { QueryRequest, WriteRequest } from "../../core/service/sql.ts";
import type { Statement } from "../../core/sql/values.ts";
import type { Machine } from "./sim_cluster.ts";

/** The default client timeout. */
const TIMEOUT_MS: Milliseconds = 3_000;

/** The client's connection broke because the node stopped. */
export class Lost extends Error {}

/** Client connections to nodes. If a node produces a response after it has crashed, the response is discarded. */
export class Clients {
  /** The requests in flight. `life` identifies the process that received the request. */
  readonly #waiting = new Set<{ machine: Machine; life: number; lose: () => void }>();

  /** Breaks the connections to nodes that have stopped. */
  step(): void {
    for (const waiting of this.#waiting) {
      if (waiting.machine.life !== waiting.life || !waiting.machine.isUp) waiting.lose();
    }
  }

  /** @throws Lost if the node stops before it responds */
  ask<T>(machine: Machine, request: (node: Node) => Promise<T>): Promise<T> {
    const { node, life } = machine;
    if (node === undefined || !machine.isUp) return Promise.reject(new Lost());
    return new Promise<T>((resolve, reject) => {
      const waiting = { machine, life, lose: () => settle(() => reject(new Lost())) };
      const settle = (then: () => void): void => {
        if (this.#waiting.delete(waiting)) then();
      };
      this.#waiting.add(waiting);
      request(node).then(
        (value) => settle(() => resolve(value)),
        (error) => {
          // A simulated power failure causes internal errors in the node. A real client would never receive
          // them, so report a lost connection instead.
          const isGone = machine.life !== life || machine.disk.isDown;
          settle(() => reject(isGone && error.code === "internal" ? new Lost() : error));
        },
      );
    });
  }

  write(
    machine: Machine,
    database: string,
    statements: readonly (string | Statement)[],
    options: Partial<WriteRequest> = {},
  ): Promise<{ index: number }> {
    return this.ask(machine, (node) =>
      node.write({
        database,
        kind: statements.length === 1 ? "execute" : "batch",
        statements: statements.map((one) => typeof one === "string" ? { sql: one, parameters: [] } : one),
        timeoutMs: TIMEOUT_MS,
        format: "json",
        rowShape: "arrays",
        ...options,
      }));
  }

  async rows(
    machine: Machine,
    database: string,
    sql: string,
    options: Partial<QueryRequest> = {},
  ): Promise<{ rows: unknown[][]; index: number; ageMs: Milliseconds }> {
    const request: QueryRequest = {
      database,
      sql,
      parameters: [],
      level: "linearizable",
      timeoutMs: TIMEOUT_MS,
      format: "json",
      rowShape: "arrays",
      ...options,
    };
    const { fields, index, ageMs } = await this.ask(machine, async (node) => await node.query(request));
    const { rows } = JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`) as { rows: unknown[][] };
    return { rows, index, ageMs };
  }
}
