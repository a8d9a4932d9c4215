/** Compares local files with the cluster's. Equal checksums prove nothing, so only hashes and bytes count. */
import { crc32 } from "../../../codec/crc32.ts";
import { runsOf } from "../standby/chunk_changes.ts";
import { chunkCountOf, ChunkHashes, hashOf, isZero, readChunk } from "../chunk_hashes.ts";
import type { LocalDirectory, LocalFile, LocalStatus } from "../ports.ts";
import type { FileRow, Path } from "../stored_format.ts";
import { type Chunk, RANGES_PER_QUERY, type StoredTree } from "../standby/stored_tree.ts";
import type { Turns } from "../turns.ts";

/** The hashes of an inode's chunks, which hold for the chunks that have not changed since `version`. */
export interface KnownContent {
  readonly version: number;
  readonly hashes: ChunkHashes;
}

/** A local file, and the row whose content it may have. */
export interface Claim {
  readonly path: Path;
  readonly row: FileRow;
  readonly known: KnownContent | undefined;
}

export interface Verdict extends Claim {
  /** The local file's status before it was read. */
  readonly status: LocalStatus;
  /** The local file's hashes, as far as it was read. */
  readonly hashes: ChunkHashes;
  /** The numbers of the chunks that differ from the cluster's. */
  readonly differing: Set<number>;
}

/** A chunk whose checksum is equal, and whose hash in the cluster is unknown. */
type Doubts = Map<Verdict, number[]>;

export class ContentCheck {
  constructor(readonly disk: LocalDirectory, readonly tree: StoredTree, readonly turns: Turns) {}

  /** Yields a verdict for each claim. It downloads only the chunks that nothing else decides. */
  async *verdicts(
    claims: readonly Claim[],
    wanted: "any difference" | "all differences",
  ): AsyncGenerator<Verdict> {
    for (let at = 0; at < claims.length; at += RANGES_PER_QUERY) {
      const group = claims.slice(at, at + RANGES_PER_QUERY);
      const chunks = new ChunkReader(this.tree, group.map(({ row }) => row.inode));
      const doubts: Doubts = new Map();
      const verdicts: Verdict[] = [];
      for (const [index, claim] of group.entries()) {
        using file = this.disk.open(claim.path, "read");
        const verdict = {
          ...claim,
          status: file.status(),
          hashes: new ChunkHashes(),
          differing: new Set<number>(),
        };
        const isDecided = (): boolean => wanted === "any difference" && verdict.differing.size > 0;
        const count = chunkCountOf(Math.max(verdict.status.size, claim.row.size));
        const doubted: number[] = [];
        for (let number = 0; number < count && !isDecided(); number++) {
          await this.turns.step();
          const isEqual = hasChunk(file, number, await chunks.find(index, number), verdict);
          if (isEqual === undefined) doubted.push(number);
          else if (!isEqual) verdict.differing.add(number);
        }
        if (!isDecided()) doubts.set(verdict, doubted);
        verdicts.push(verdict);
      }
      await this.#resolve(doubts);
      for (const { hashes } of verdicts) hashes.newestVersion = this.tree.version;
      yield* verdicts;
    }
  }

  async #resolve(doubts: Doubts): Promise<void> {
    const ranges = [...doubts].flatMap(([verdict, numbers]) =>
      runsOf(numbers).map((run) => ({ verdict, inode: verdict.row.inode, after: 0, run }))
    );
    // A running owner may have deleted a chunk since.
    for (const [{ differing }, numbers] of doubts) for (const number of numbers) differing.add(number);
    for await (const page of this.tree.chunks(ranges, "content")) {
      for (const { range: { verdict }, number, data } of page) {
        await this.turns.step();
        if (data instanceof Uint8Array && verdict.hashes.has(number, hashOf(data))) {
          verdict.differing.delete(number);
        }
      }
    }
  }
}

/** Records a local chunk's hash, and compares it. Returns undefined if that needs the cluster's bytes. */
function hasChunk(
  file: LocalFile,
  number: number,
  chunk: Chunk | undefined,
  { known, hashes }: Verdict,
): boolean | undefined {
  const bytes = readChunk(file, number);
  const length = chunk?.length ?? 0;
  const hasMore = !isZero(bytes.subarray(length));
  const hash = hashOf(hasMore ? bytes : bytes.subarray(0, length));
  hashes.set(number, hash);
  if (chunk === undefined || length === 0 || hasMore) return !hasMore;
  if (crc32(bytes.subarray(0, length)) !== chunk.checksum) return false;
  return known !== undefined && chunk.version <= known.version && known.hashes.has(number, hash) || undefined;
}

/** Finds the checksums of some inodes' chunks in ascending order, with one page of them in memory. */
export class ChunkReader {
  readonly #pages: AsyncIterator<readonly Chunk<{ readonly file: number }>[]>;
  #page: readonly Chunk<{ readonly file: number }>[] = [];
  #at = 0;

  constructor(tree: StoredTree, inodes: readonly number[]) {
    this.#pages = tree.chunks(inodes.map((inode, file) => ({ file, inode, after: 0 })), "checksums");
  }

  /** @param file the inode's index */
  async find(file: number, number: number): Promise<Chunk | undefined> {
    while (true) {
      const chunk = this.#page[this.#at];
      if (chunk === undefined) {
        const { done, value } = await this.#pages.next();
        if (done) return undefined;
        [this.#page, this.#at] = [value, 0];
      } else if (chunk.range.file < file || chunk.range.file === file && chunk.number < number) {
        this.#at++;
      } else {
        return chunk.range.file === file && chunk.number === number ? chunk : undefined;
      }
    }
  }
}
