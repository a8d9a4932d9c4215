import type { MemberTraffic } from "../../client/mod.ts";
import { formatBytes } from "../parts/format.ts";

/** The same threshold as the `WalraftDiskLow` alert. */
const LOW_SHARE = 0.1;

/** Returns a warning for each node whose disk is nearly full. */
export function diskWarnings(members: readonly MemberTraffic[]): { text: string }[] {
  return members.flatMap(({ id, freeBytes = Infinity, disk }) => {
    const totalBytes = disk?.totalBytes ?? 0;
    if (freeBytes >= LOW_SHARE * totalBytes) return [];
    const free = `${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} free`;
    return [{ text: `the disk on node ${id} is nearly full (${free}); free up space or enlarge the volume` }];
  });
}

/** Shows what uses each node's disk, and the largest databases. */
export function DiskUsageTable({ members }: { readonly members: readonly MemberTraffic[] }) {
  const largest = members.find(({ disk }) => disk?.largest.length)?.disk?.largest;
  if (largest === undefined) return null;
  return (
    <section>
      <h2>Disk usage</h2>
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            {["Database files", "Raft log", "Reserve"].map((name) => (
              <th key={name} scope="col" class="number">{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {members.map(({ id, disk }) => (
            <tr key={id}>
              <td>{id}</td>
              {[disk?.fileBytes, disk?.logBytes, disk?.reserveBytes].map((bytes, at) => (
                <td key={at} class="number">{bytes === undefined ? "–" : formatBytes(bytes)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <p>
        Largest databases: {largest.map(({ name, bytes }) => `${name} (${formatBytes(bytes)})`).join(", ")}
      </p>
    </section>
  );
}
