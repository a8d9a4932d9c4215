/**
 * Repairs a crash's leftovers in place. Moving a large file aside for a few unsent bytes would need space for a
 * second copy and a whole download, and an interrupted download holds nothing that is worth keeping.
 */
import { LARGE_FILE_BYTES, runsOf } from "../standby/chunk_changes.ts";
import { chunkCountOf, ChunkHashes } from "../chunk_hashes.ts";
import type { Comparison } from "./comparison.ts";
import { type Claim, ContentCheck, type Verdict } from "./content_check.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import { Entry, visibleStampOf } from "../entry.ts";
import { ChangedUnderneath } from "../errors.ts";
import { dataOf, HashedFile } from "../standby/hashed_file.ts";
import { partsOf } from "../unnamed/sqlite_files.ts";
import { type Path, typeOf } from "../stored_format.ts";

/**
 * Returns the comparison without the repaired files' changes. The rest are set aside whole.
 * @param traces if given, only these are repaired, and nothing of them is kept
 */
export async function repairLeftovers(
  state: DirectoryState,
  comparison: Comparison,
  traces?: ReadonlySet<Path>,
): Promise<Comparison> {
  const { copy, tree, turns, setAside } = state;
  const changes = new Map(comparison.changes);
  const repaired: Path[] = [];
  const check = new ContentCheck(copy.disk, tree, turns);
  const claims = claimsOf(state, comparison).filter(({ path }) => traces?.has(path) ?? true);
  for await (const verdict of check.verdicts(claims, "all differences")) {
    const { path, status, hashes, differing } = verdict;
    const recorded = copy.byPath.get(path)?.hashes ?? new ChunkHashes();
    const own = [...differing].filter((number) => !recorded.has(number, hashes.get(number)));
    const hasOtherParts = partsOf(path).some((part) => part !== path && comparison.changes.get(part)?.size);
    if (traces === undefined && (own.length > 0 || hasOtherParts)) {
      if (status.size < LARGE_FILE_BYTES || own.length > chunkCountOf(status.size) / 2) continue;
      await setAside.copy(path, runsOf(own), turns);
    }
    await repair(state, verdict);
    changes.delete(path);
    repaired.push(path);
  }
  for (const path of traces ?? []) if (changes.has(path) && copy.disk.status(path)) copy.disk.remove(path);
  const unproven = comparison.unproven.filter((path) => changes.has(path));
  return { ...comparison, changes, unproven, retouched: comparison.retouched.concat(repaired) };
}

/** A repair would also change a file's other names, and an inode must not get a second entry. */
function claimsOf({ copy }: DirectoryState, { listing, changes, known }: Comparison): Claim[] {
  const taken = new Set<number>();
  for (const [path, { inode }] of copy.byPath) if (!changes.has(path)) taken.add(inode);
  const claims: Claim[] = [];
  for (const [path, status] of changes) {
    const row = listing.rows.get(path);
    if (row === undefined || typeOf(row) !== "file" || typeOf(status) !== "file") continue;
    if (status?.links !== 1 || taken.has(row.inode)) continue;
    taken.add(row.inode);
    claims.push({ path, row, known: known.get(row.inode) });
  }
  return claims;
}

/** The file gets its entry only afterward, so an interrupted repair is one more leftover. */
async function repair({ copy, tree, turns }: DirectoryState, verdict: Verdict): Promise<void> {
  const { path, row, status, hashes, differing } = verdict;
  using opened = copy.disk.open(path, "write");
  if (visibleStampOf(opened.status()) !== visibleStampOf(status)) throw new ChangedUnderneath(path);
  const file = new HashedFile(opened, hashes);
  const deleted = new Set(differing);
  const ranges = runsOf(differing).map((run) => ({ inode: row.inode, after: 0, run }));
  for await (const page of tree.chunks(ranges, "content")) {
    for (const chunk of page) {
      await turns.step();
      file.put(chunk.number, dataOf(chunk, path, tree));
      deleted.delete(chunk.number);
    }
  }
  file.resize(row.size);
  for (const number of deleted) {
    await turns.step();
    file.clear(number);
  }
  hashes.newestVersion = tree.version;
  copy.name(path, Entry.equalTo(row, row.inode, opened.status(), hashes));
}
