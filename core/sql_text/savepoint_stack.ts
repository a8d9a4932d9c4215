import { type Control, opens } from "./control.ts";

interface Entry<Value> {
  /** Undefined for BEGIN. */
  readonly name: string | undefined;
  readonly value: Value;
  /** The size of this entry and all earlier ones. */
  readonly bytes: number;
}

const ENTRY_BYTES = 64;

/** Follows a transaction and its savepoints, and keeps a value with each of them. */
export class SavepointStack<Value> {
  readonly #entries: Entry<Value>[] = [];

  /** The approximate memory use. */
  get bytes(): number {
    return this.#entries.at(-1)?.bytes ?? 0;
  }

  /** Outermost first. */
  get values(): Value[] {
    return this.#entries.map(({ value }) => value);
  }

  get startsWithSavepoint(): boolean {
    return this.#entries[0]?.name !== undefined;
  }

  get isOpen(): boolean {
    return this.#entries.length > 0;
  }

  /** Whether the statement is a COMMIT, or releases the savepoint that started the transaction. */
  commitsWith(control: Control): boolean {
    if (control.kind !== "savepoint") return control.kind === "commit";
    return control.action === "release" && this.#indexOf(control.name) === 0;
  }

  /** Returns the reason why SQLite would reject the statement, if any. */
  problemWith(control: Control): string | undefined {
    if (control.kind === "savepoint") {
      if (control.action === "open" || this.#indexOf(control.name) >= 0) return undefined;
      return `Cannot ${control.action.toUpperCase()}: no such savepoint: ${control.name}`;
    }
    if (opens(control) !== this.isOpen) return undefined;
    return this.isOpen
      ? "Cannot BEGIN within a transaction: COMMIT or ROLLBACK first"
      : `Cannot ${control.kind.toUpperCase()}: no transaction is open`;
  }

  /** Records a successful statement. For a rollback, returns the value of the point that it returns to. */
  note(control: Control, value: Value): Value | undefined {
    const entries = this.#entries;
    if (control.kind !== "savepoint") {
      const [first] = entries.splice(0);
      if (control.kind === "rollback") return first?.value;
      if (control.kind !== "commit") entries.push({ name: undefined, value, bytes: 0 });
    } else if (control.action === "open") {
      // A substring would keep the whole request in memory.
      const name = structuredClone(control.name);
      entries.push({ name, value, bytes: this.bytes + ENTRY_BYTES + name.length });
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
