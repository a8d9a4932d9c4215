/** Finds the options with which a refused undo succeeds, by rehearsing them. */
import { messageOf } from "../../../core/base/thrown.ts";
import { isWalraftError } from "../walraft_error.ts";
import { type Remedy, UndoRefused } from "./refusal.ts";
import type { UndoChoices } from "./undo_choices.ts";

export type Option = Remedy & { readonly option: Exclude<Remedy["option"], "rollback"> };

export interface NextSteps {
  /** The alternatives. Each has all the options that must be added for the undo to succeed. */
  readonly alternatives: readonly (readonly Option[])[];
  /** If there is no alternative, the reason why the undo also fails with more options. */
  readonly obstacle: string | undefined;
  readonly suggestsRollback: boolean;
}

/** Each rehearsal blocks other writes while it runs. */
const REHEARSALS_MAX = 12;

export function withOptions(choices: UndoChoices, options: readonly Option[]): UndoChoices {
  return options.reduce<UndoChoices>(
    (all, each) => ({
      ...all,
      [each.option]: "table" in each ? [...all[each.option] ?? [], each.table] : true,
    }),
    choices,
  );
}

/** Returns what an option does, as a phrase that begins with a verb. */
export function purposeOf(option: Option): string {
  switch (option.option) {
    case "wholeEntry":
      return "undo all of the entry's transactions";
    case "keepEdited":
      return "keep the cells that changed again";
    case "skipConflicts":
      return "leave out the conflicting rows";
    case "leave":
      return `leave ${option.table} to its triggers`;
    case "restore":
      return `restore the rows of ${option.table}`;
  }
}

export async function findNextSteps(
  { remedies }: UndoRefused,
  choices: UndoChoices,
  rehearse: (choices: UndoChoices) => Promise<unknown>,
): Promise<NextSteps> {
  let rehearsalsLeft = REHEARSALS_MAX;
  let obstacle: string | undefined;
  const complete = async (options: readonly Option[]): Promise<readonly Option[] | undefined> => {
    if (rehearsalsLeft-- <= 0) return undefined;
    try {
      await rehearse(withOptions(choices, options));
      return options;
    } catch (error) {
      // A token that cannot write can still print the script.
      if (isWalraftError(error, "read_only")) return options;
      if (isWalraftError(error, "cancelled")) throw error;
      const more = error instanceof UndoRefused ? optionsIn(error.remedies) : [];
      if (more.length === 0) obstacle = messageOf(error);
      for (const next of more) {
        const found = await complete([...options, next]);
        if (found !== undefined) return found;
      }
    }
  };
  const alternatives: (readonly Option[])[] = [];
  for (const option of optionsIn(remedies)) {
    const found = await complete([option]);
    if (found !== undefined) alternatives.push(found);
  }
  const isStuck = alternatives.length === 0;
  return {
    alternatives,
    obstacle: isStuck ? obstacle : undefined,
    suggestsRollback: remedies.some(({ option }) => isStuck || option === "rollback"),
  };
}

function optionsIn(remedies: readonly Remedy[]): Option[] {
  return remedies.filter((each): each is Option => each.option !== "rollback");
}
