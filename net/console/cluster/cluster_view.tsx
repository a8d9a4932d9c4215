import { MountsTable } from "../mounts/mounts_table.tsx";
import type { ViewProps } from "../session.ts";
import { StatementSummary } from "../statements/statements_view.tsx";
import { ActivityTable } from "./activity_table.tsx";
import { ArchiveState } from "./archive_state.tsx";
import { BusyDatabases } from "./busy_databases.tsx";
import { DiskUsageTable } from "./disk_usage.tsx";
import { Headline } from "./headline.tsx";
import { MembersTable } from "./members_table.tsx";
import { EventList } from "./event_list.tsx";
import { TrafficCharts } from "./traffic_charts.tsx";
import { useTraffic } from "./use_traffic.ts";
import "./cluster.css";

export function ClusterView(props: ViewProps) {
  const { client, me } = props;
  const response = useTraffic(client);
  const members = response.traffic?.members ?? [];
  const busy = response.traffic?.databases ?? [];
  return (
    <div class="cluster">
      <Headline members={members} />
      <MembersTable
        client={me.role === "admin" ? client : undefined}
        traffic={response.traffic}
        hasDisks={me.role !== "client"}
      />
      <MountsTable client={client} />
      {me.role === "client" ? null : <TrafficCharts {...response} />}
      <StatementSummary {...props} />
      <ArchiveState />
      <div class="below">
        <EventList />
        <BusyDatabases databases={busy} />
        <ActivityTable {...props} busy={busy.map(({ name }) => name)} />
      </div>
      <DiskUsageTable members={members} />
    </div>
  );
}
