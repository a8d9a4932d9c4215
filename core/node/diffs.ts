import type { Milliseconds } from "../base/ids.ts";
import type { SqlPool } from "../executor/pool/pool.ts";
import type { GroupOptions } from "../group/group_options.ts";
import { closing } from "../group/reads/file_view.ts";
import type { ReadPath } from "../group/reads/read_path.ts";
import type { DiffOptions, DiffResponse } from "../service/databases.ts";
import type { AsOf } from "../service/sql.ts";
import type { DiffPlace, DiffTask } from "../sql/diff/diff_types.ts";
import type { EncodedDiff } from "../executor/jobs/diff_job.ts";
import type { EncodedFields } from "../sql/values.ts";
import type { Past, PastState } from "./past.ts";

interface DiffDeps extends Pick<GroupOptions, "clock"> {
  readonly reads: ReadPath;
  readonly past: Past;
  readonly pool: Pick<SqlPool, "pages">;
}

/** See `Databases.diff`. */
export async function diffDatabases(
  { clock, reads, past, pool }: DiffDeps,
  name: string,
  options: DiffOptions,
): Promise<DiffResponse> {
  const { table, rowsMax, format, timeoutMs, signal, tokenId } = options;
  const firstDeadlineMs = clock.nowMs() + timeoutMs;
  const held: { close(): void }[] = [];
  const close = (): void => held.splice(0).forEach((each) => each.close());
  const hold = async (database: string, asOf: AsOf | undefined): Promise<PastState> => {
    const state = await past.hold(database, asOf, firstDeadlineMs);
    held.push(state);
    return state;
  };
  try {
    await reads.catchUp(firstDeadlineMs);
    const from = await hold(options.from ?? name, options.fromAsOf).catch((error) => {
      throw past.withCreation(error, options.from ?? name, options.fromAsOf);
    });
    const to = await hold(name, options.asOf);
    // Open a view so that the diff counts as a query on this database, even if it only compares two files.
    const owner = reads.openView(name, undefined, true);
    held.push(owner);
    const run = (task: DiffTask, deadlineMs: Milliseconds): Promise<EncodedDiff> =>
      pool.pages.diff(owner, [from.source, to.source], task, { format, deadlineMs, signal, tokenId });
    const { fields, unlisted } = await run({ kind: "count", table, rowsMax }, firstDeadlineMs);
    const list = (start: DiffPlace) => run({ kind: "list", start }, clock.nowMs() + timeoutMs);
    return { from: from.shows, to: to.shows, fields, rest: closing(listAll(unlisted, list), { close }) };
  } catch (error) {
    close();
    throw error;
  }
}

async function* listAll(
  starts: readonly DiffPlace[],
  list: (start: DiffPlace) => Promise<EncodedDiff>,
): AsyncGenerator<EncodedFields> {
  for (const first of starts) {
    for (let start: DiffPlace | undefined = first; start !== undefined;) {
      const { fields, unlisted }: EncodedDiff = await list(start);
      [start] = unlisted;
      yield fields;
    }
  }
}
