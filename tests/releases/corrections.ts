import { RELEASES } from "../cluster/older_program.ts";
import type { EntryName } from "../scripts/entries.ts";
import { CORRECTED, type Correction } from "./corrected.ts";

/** Looks up the corrections that were made after a release. */
export class Corrections {
  readonly #list: readonly Correction[];

  constructor(commit: string, all: readonly Correction[] = CORRECTED) {
    this.#list = all.filter(({ release }) => RELEASES.indexOf(release) >= RELEASES.indexOf(commit));
  }

  namesScript(entry: EntryName, text: string): boolean {
    return this.#list.some((each) =>
      "scripts" in each && each.scripts.test(text) && (each.entries?.includes(entry) ?? true)
    );
  }

  namesMysql(text: string): boolean {
    return this.#list.some((each) => "mysql" in each && each.mysql.test(text));
  }

  namesDqlite(sql: string): boolean {
    return this.#list.some((each) => "dqlite" in each && each.dqlite.test(sql));
  }

  /** Returns a program's corrected values by label. */
  valuesOf(program: string): Record<string, unknown> {
    const own = this.#list.map((each) => "program" in each && each.program === program ? each.correct : {});
    return Object.assign({}, ...own);
  }
}
