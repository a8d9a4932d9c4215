import { NodeError } from "../base/errors.ts";
import type { GroupOptions } from "../group/group_options.ts";
import type { ReadPath } from "../group/reads/read_path.ts";
import type { BranchOptions, RestoreAsOfAnswer } from "../service/databases.ts";
import type { Past } from "./past.ts";

export interface BranchesDeps extends Pick<GroupOptions, "clock" | "store"> {
  readonly reads: ReadPath;
  readonly past: Past;
}

/** Writable copies of databases, as clients ask for them. */
export class Branches {
  readonly #deps: BranchesDeps;

  constructor(deps: BranchesDeps) {
    this.#deps = deps;
  }

  /** See `Databases.branch`. */
  async make(from: string, { name, asOf, timeoutMs }: BranchOptions): Promise<RestoreAsOfAnswer> {
    const { clock, past, reads, store } = this.#deps;
    await reads.catchUp(clock.nowMs() + timeoutMs);
    if (store.find(name) !== undefined) {
      throw new NodeError(
        "database_exists",
        `Cannot branch ${from} as ${name}: a database of that name exists; drop it, or choose another name`,
      );
    }
    // The archive has databases that were dropped, but they have no present.
    if (asOf === undefined) reads.find(from);
    const moment = asOf ?? { index: store.publishedIndex };
    return await past.restore(name, { from, asOf: moment, replace: false, timeoutMs });
  }
}
