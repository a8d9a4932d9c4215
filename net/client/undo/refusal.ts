/** The reason why an entry cannot be undone exactly. Nothing was changed. */
export class UndoRefused extends Error {
  override name = "UndoRefused";
  /** The options that would each lift this refusal. Another one may follow, so only `findNextSteps` suggests them. */
  readonly remedies: readonly Remedy[];

  constructor(reason: string, remedies: readonly Remedy[] = []) {
    super(reason);
    this.remedies = remedies;
  }
}

export type Remedy =
  | { readonly option: "wholeEntry" | "keepEdited" | "skipConflicts" | "rollback" }
  | { readonly option: "leave" | "restore"; readonly table: string };

/** The remedy for a change that no option can undo. */
export const ROLLBACK: readonly Remedy[] = [{ option: "rollback" }];

export function redefined(name: string): UndoRefused {
  return new UndoRefused(`the definition of ${name} has changed since`, ROLLBACK);
}
