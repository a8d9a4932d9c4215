/** Backs up several databases at one log index. */
import { type BackupOptions, type Client, isWalraftError } from "../../client/mod.ts";

/** Without `--retain`, a checkpoint can discard the index before all downloads have begun. That is rare. */
const ATTEMPTS_MAX = 5;

/** A download that has begun, so that the node keeps its state. */
interface Download {
  readonly index: number | undefined;
  readonly chunks: AsyncIterable<Uint8Array>;
  cancel(): Promise<void>;
}

interface JointBackup {
  /** Undefined if `asOf` precedes the Raft log, and the archive has different indexes. */
  readonly index: number | undefined;
  readonly results: ReadonlyMap<string, PromiseSettledResult<string>>;
}

/** Calls `save` for all databases concurrently, because a node ends a download that pauses for long. */
export async function backUpJointly(
  client: Client,
  names: readonly string[],
  options: BackupOptions,
  save: (name: string, chunks: AsyncIterable<Uint8Array>) => Promise<string>,
): Promise<JointBackup> {
  for (let attempt = 1;; attempt++) {
    const starts = await beginAll(client, names, options);
    const downloads = starts.flatMap((each) => each.status === "fulfilled" ? [each.value] : []);
    try {
      // A node falls back to its archive, which may have only an earlier state.
      const indexes = new Set(downloads.map(({ index }) => index));
      const hasExpired = starts.some((each) =>
        each.status === "rejected" && isWalraftError(each.reason, "view_expired")
      );
      if (options.asOf === undefined && (indexes.size > 1 || hasExpired)) {
        if (attempt < ATTEMPTS_MAX) continue;
        throw new Error(`Cannot save ${names.join(", ")} at one log index; try again, or set serve --retain`);
      }
      const results = await Promise.allSettled(
        starts.map((each, at) =>
          each.status === "fulfilled" ? save(names[at]!, each.value.chunks) : Promise.reject(each.reason)
        ),
      );
      const index = indexes.size === 1 ? downloads[0]!.index : undefined;
      return { index, results: new Map(names.map((name, at) => [name, results[at]!])) };
    } finally {
      await Promise.allSettled(downloads.map((each) => each.cancel()));
    }
  }
}

/** Returns the message of one database's `save`, or throws its error. */
export function describeJointResult({ index, results }: JointBackup, name: string): string {
  const result = results.get(name)!;
  if (result.status === "rejected") throw result.reason;
  const others = [...results].flatMap(([other, { status }]) =>
    other !== name && status === "fulfilled" ? [other] : []
  ).join(", ");
  if (others === "") return result.value;
  return index === undefined
    ? `${result.value}, from the archive, which may have ${others} at another time`
    : `${result.value}, at index ${index} with ${others}`;
}

/** Without `asOf`, the first download chooses the index. */
async function beginAll(
  client: Client,
  names: readonly string[],
  options: BackupOptions,
): Promise<PromiseSettledResult<Download>[]> {
  const first = begin(client, names[0]!, options);
  const asOf = options.asOf ?? (await first).index!;
  return await Promise.allSettled([
    first,
    ...names.slice(1).map((name) => begin(client, name, { ...options, asOf })),
  ]);
}

async function begin(client: Client, name: string, options: BackupOptions): Promise<Download> {
  let index: number | undefined;
  const reader = client.database(name).backup({ ...options, onIndex: (found) => index = found }).getReader();
  const first = await reader.read();
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let next = first; !next.done; next = await reader.read()) yield next.value;
  }
  return { index, chunks: chunks(), cancel: () => reader.cancel() };
}
