import type { ClusterState } from "./cluster_state.ts";

/** The states at one depth, packed into a typed array. Objects would take ten times the memory. */
export class Frontier {
  #values = new Int32Array(1 << 12);
  #end = 0;
  #count = 0;

  push(id: number, { nodes, history, used, messages }: ClusterState): void {
    const length = 5 + nodes.length + messages.length;
    if (this.#end + length > this.#values.length) this.#grow(this.#end + length);
    const values = this.#values;
    let at = this.#end;
    values[at++] = id;
    values[at++] = history;
    values[at++] = used;
    values[at++] = nodes.length;
    values[at++] = messages.length;
    for (const node of nodes) values[at++] = node;
    for (const message of messages) values[at++] = message;
    this.#end = at;
    this.#count++;
  }

  get size(): number {
    return this.#count;
  }

  *states(): Iterable<{ readonly id: number; readonly state: ClusterState }> {
    const values = this.#values;
    for (let at = 0; at < this.#end;) {
      const nodesAt = at + 5;
      const messagesAt = nodesAt + values[at + 3]!;
      const end = messagesAt + values[at + 4]!;
      yield {
        id: values[at]!,
        state: {
          nodes: Array.from(values.subarray(nodesAt, messagesAt)),
          history: values[at + 1]!,
          used: values[at + 2]!,
          messages: Array.from(values.subarray(messagesAt, end)),
        },
      };
      at = end;
    }
  }

  #grow(needed: number): void {
    const values = new Int32Array(Math.max(needed, this.#values.length * 2));
    values.set(this.#values);
    this.#values = values;
  }
}
