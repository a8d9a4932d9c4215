import type { Driver } from "../driver.ts";
import type { GroupContext } from "../group_context.ts";
import type { Quotas } from "../quotas/quotas.ts";
import type { ReadGate } from "../reads/read_gate.ts";
import type { SystemTableList } from "../system_tables/system_table_list.ts";
import type { WritePath } from "../writes/write_path.ts";

export interface MountDeps
  extends Pick<GroupContext, "clock" | "clusterId" | "events" | "pool" | "random" | "store"> {
  readonly driver: Pick<Driver, "raft">;
  readonly gate: Pick<ReadGate, "confirm">;
  readonly quotas: Pick<Quotas, "countWrite" | "requireWithinQuota">;
  readonly systemTables: Pick<SystemTableList, "addFrom" | "outsideCarryOver">;
  readonly writes: Pick<
    WritePath,
    "barrier" | "catalog" | "confirmTip" | "largeCommits" | "log" | "openPageWriter" | "run"
  >;
}
