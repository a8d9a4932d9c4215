/** A power of two. */
const PLACES = 512;

/**
 * The calls in flight, by their increasing IDs. A `Map` that constantly gains and loses keys keeps its removed values
 * alive through minor garbage collections, which costs more than a short call does.
 */
export class CallTable<Call extends { readonly id: number }> {
  readonly #places = new Array<Call | undefined>(PLACES).fill(undefined);
  /** The calls whose place belongs to an older one. */
  readonly #others = new Map<number, Call>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(call: Call): void {
    const at = call.id & (PLACES - 1);
    if (this.#places[at] === undefined) this.#places[at] = call;
    else this.#others.set(call.id, call);
    this.#size++;
  }

  get(id: number): Call | undefined {
    const call = this.#places[id & (PLACES - 1)];
    return call?.id === id ? call : this.#others.get(id);
  }

  remove(id: number): Call | undefined {
    const call = this.get(id);
    if (call === undefined) return undefined;
    if (this.#places[id & (PLACES - 1)] === call) this.#places[id & (PLACES - 1)] = undefined;
    else this.#others.delete(id);
    this.#size--;
    return call;
  }

  /** Returns the calls, oldest first. */
  values(): Call[] {
    const calls = [...this.#places.filter((call) => call !== undefined), ...this.#others.values()];
    return calls.sort((a, b) => a.id - b.id);
  }
}
