import { rejects, strictEqual } from "node:assert/strict";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NodeError } from "../../base/errors.ts";
import { crc32 } from "../../codec/crc32.ts";
import type { SnapshotPages, SnapshotPagesRequest } from "../call_types.ts";
import { SnapshotFetch, type SnapshotFetchDeps } from "./snapshot_fetch.ts";

const PAGE_SIZE = 65_536;
const MIB = 1024 * 1024;

/** Fetches one database over a link on which requests time out if more than 1 MiB is in flight. */
function fetchOverSlowLink(pageCount: number, attempt: number): Promise<number> {
  let bytesInFlight = 0;
  const pagesOf = async ({ count }: SnapshotPagesRequest): Promise<SnapshotPages> => {
    const pages = new Uint8Array(count * PAGE_SIZE);
    bytesInFlight += pages.length;
    await new Promise((resume) => setTimeout(resume));
    if (bytesInFlight > MIB) throw new NodeError("timeout", "The link is too slow");
    bytesInFlight -= pages.length;
    return { positions: Array.from({ length: count }, (_, i) => i), pages, checksum: crc32(pages) };
  };
  const database = { id: 1, name: "main", pageSize: PAGE_SIZE, pageCount, index: 1, visibleFrom: 1 };
  const offer = { sessionId: 1, metadata: { index: 1 }, databases: [database] };
  const call = (method: string, request: SnapshotPagesRequest): Promise<unknown> =>
    method === "snapshot_pages" ? pagesOf(request) : Promise.resolve(offer);
  const snapshot = new SnapshotFetch({
    disk: new SimDisk({ seed: 1 }),
    events: { event: () => {} },
    member: 2,
    call: call as SnapshotFetchDeps["call"],
    isCurrent: () => Promise.resolve(false),
    ownPages: () => undefined,
  }, attempt);
  return snapshot.fetch(0, false).then(() => snapshot.sentPages);
}

Deno.test("SnapshotFetch retries with a window that fits a slow link", async () => {
  const pageCount = 2 * MIB / PAGE_SIZE;
  await rejects(fetchOverSlowLink(pageCount, 1), { code: "timeout" });
  strictEqual(await fetchOverSlowLink(pageCount, 2), pageCount);
});
