import type { Metric } from "../service/cluster.ts";
import type { MountStatus } from "../service/mounts.ts";

type Sample = readonly [labels: Readonly<Record<string, string>>, value: number | undefined];

/** Returns the metrics of the mounted databases, which only the leader knows. */
export function mountMetrics(mounts: readonly MountStatus[]): Metric[] {
  const reports = (field: "position" | "setAside"): Sample[] =>
    mounts.flatMap(({ database, standbys = [], ...owner }) => [
      [{ database, role: "owner", mount: owner.holder }, owner[field]] as const,
      ...standbys.map((each) => [{ database, role: "standby", mount: each.holder }, each[field]] as const),
    ]);
  return [
    gauge(
      "mount_owner",
      "1 for each mounted database, with the labels database and owner",
      mounts.map(({ database, holder }) => [{ database, owner: holder }, 1]),
    ),
    gauge(
      "mount_standby_seconds",
      "How long each standby has been polling for a mounted database, with the labels database and standby",
      mounts.flatMap(({ database, standbys = [] }) =>
        standbys.map(({ holder, waitedMs }): Sample => [{ database, standby: holder }, waitedMs / 1_000])
      ),
    ),
    gauge(
      "mount_files_position",
      "Version of the files that each owner and standby has, with the labels database, role and mount",
      reports("position"),
    ),
    gauge(
      "mount_set_aside_files",
      "Local files that each owner and standby has set aside, with the same labels",
      reports("setAside"),
    ),
    gauge(
      "mount_at_quota",
      "1 for each mounted database whose size quota rejected a commit in the last 5 minutes, otherwise 0",
      mounts.map(({ database, isAtQuota }) => [{ database }, Number(isAtQuota === true)]),
    ),
  ];
}

function gauge(name: string, help: string, all: readonly Sample[]): Metric {
  const samples = all.flatMap(([labels, value]) => value === undefined ? [] : [{ labels, value }]);
  return { name, kind: "gauge", help: `${help}; only on the leader`, value: 0, samples };
}
