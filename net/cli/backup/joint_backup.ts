/** Backs up several databases at one log index. */
import { type BackupOptions, type Client, isWalraftError } from "../../client/mod.ts";

/** With `--retain 0`, a checkpoint can discard the index before all downloads have begun. That is rare. */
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

interface JointOptions extends BackupOptions {
  /** Set if the files replace an earlier set, which must not be mixed with a part of the new one. */
  readonly isAllOrNothing?: boolean;
}

type Save = (name: string, chunks: AsyncIterable<Uint8Array>) => Promise<string>;

/**
 * Calls `save` for all databases concurrently, because a node ends a download that pauses for long.
 * @param save must keep nothing if its chunks end with an error
 */
export async function backUpJointly(
  client: Client,
  names: readonly string[],
  { isAllOrNothing = false, ...options }: JointOptions,
  save: Save,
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
        throw new Error(
          `Cannot save ${names.join(", ")} at one log index; try again, or raise serve --retain`,
        );
      }
      const results = await saveAll(names, starts, isAllOrNothing, save);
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

/** With `isAllOrNothing`, no download ends before all have been written, and a failure fails the others. */
function saveAll(
  names: readonly string[],
  starts: readonly PromiseSettledResult<Download>[],
  isAllOrNothing: boolean,
  save: Save,
): Promise<PromiseSettledResult<string>[]> {
  const ends = names.map(() => Promise.withResolvers<void>());
  const allEnded = Promise.all(ends.map(({ promise }) => promise));
  allEnded.catch(() => {});
  async function* held(at: number, { chunks }: Download): AsyncGenerator<Uint8Array> {
    yield* chunks;
    ends[at]!.resolve();
    if (isAllOrNothing) await allEnded;
  }
  return Promise.allSettled(starts.map(async (start, at) => {
    try {
      if (start.status === "rejected") throw start.reason;
      return await save(names[at]!, held(at, start.value));
    } catch (error) {
      ends[at]!.reject(
        new Error(`${names[at]} failed, and belongs to the same mount; any earlier backup was kept`),
      );
      throw error;
    }
  }));
}

/** Without `asOf`, the first download that begins chooses the index. */
async function beginAll(
  client: Client,
  names: readonly string[],
  options: BackupOptions,
): Promise<PromiseSettledResult<Download>[]> {
  const starts: PromiseSettledResult<Download>[] = [];
  let { asOf } = options;
  while (asOf === undefined && starts.length < names.length) {
    const [start] = await Promise.allSettled([begin(client, names[starts.length]!, options)]);
    starts.push(start);
    if (start.status === "fulfilled") asOf = start.value.index!;
  }
  const others = names.slice(starts.length).map((name) => begin(client, name, { ...options, asOf: asOf! }));
  return starts.concat(await Promise.allSettled(others));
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
