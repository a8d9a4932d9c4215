import { DISK_COLUMNS, diskFigures, largestDatabases } from "../../client/cluster/disk_report.ts";
import type { MemberTraffic } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";

/** Shows what uses each node's disk, and the largest databases. */
export function DiskUsageTable({ members }: { readonly members: readonly MemberTraffic[] }) {
  if (members.every(({ disk }) => disk === undefined)) return null;
  const largest = largestDatabases(members).map(({ name, bytes }) => `${name} (${formatBytes(bytes)})`);
  return (
    <section class="disk-usage">
      <h2>Disk usage</h2>
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            {DISK_COLUMNS.map((name) => <th key={name} scope="col" class="number">{name}</th>)}
          </tr>
        </thead>
        <tbody>
          {members.map((member) => (
            <tr key={member.id}>
              <td>{member.id}</td>
              {diskFigures(member).map((text, at) => <td key={at} class="number">{text}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
      {largest.length === 0 ? null : <p>Largest databases: {largest.join(", ")}</p>}
    </section>
  );
}
