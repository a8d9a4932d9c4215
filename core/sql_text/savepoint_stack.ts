import type { Control } from "./control.ts";

/** Follows a transaction and its savepoints, and keeps a value with each of them. */
export class SavepointStack<Value> {
  /** The first entry has no name if the transaction started with BEGIN. */
  readonly #entries: { readonly name: string | undefined; readonly value: Value }[] = [];

  get isOpen(): boolean {
    return this.#entries.length > 0;
  }

  /** Whether the statement releases a savepoint that started the transaction, which commits it. */
  commitsWith(control: Control): boolean {
    return control.kind === "savepoint" && control.action === "release" && this.#indexOf(control.name) === 0;
  }

  /** Records a successful statement. For a rollback, returns the value of the point that it returns to. */
  note(control: Control, value: Value): Value | undefined {
    const entries = this.#entries;
    if (control.kind !== "savepoint") {
      const [first] = entries.splice(0);
      if (control.kind === "rollback") return first?.value;
      if (control.kind !== "commit") entries.push({ name: undefined, value });
    } else if (control.action === "open") {
      entries.push({ name: control.name, value });
    } else {
      const index = this.#indexOf(control.name);
      if (index >= 0) entries.length = control.action === "release" ? index : index + 1;
      return entries[index]?.value;
    }
    return undefined;
  }

  #indexOf(name: string): number {
    return this.#entries.findLastIndex((entry) => entry.name === name);
  }
}
