/** Formats the mounted databases for `walraft status`. */
import type { ClusterInfo } from "../../client/mod.ts";

type Mount = NonNullable<ClusterInfo["mounts"]>[number];

export function formatMounts(mounts: readonly Mount[]): string {
  return mounts.flatMap((mount) => [
    `${mount.database} is mounted by ${mount.owner}${formatReport(mount)}`,
    ...(mount.standbys ?? []).map((standby) => `  standby: ${standby.name}${formatReport(standby)}`),
    ...mount.atQuota ? ["  Its size quota recently rejected a commit; see walraft quota"] : [],
  ]).map((line) => `${line}\n`).join("");
}

function formatReport({ position, setAside = 0 }: Pick<Mount, "position" | "setAside">): string {
  const facts = [
    ...position === undefined ? [] : [`files at version ${position}`],
    ...setAside === 0 ? [] : [`${setAside} ${setAside === 1 ? "file" : "files"} in .walraft/set-aside`],
  ];
  return facts.length === 0 ? "" : `: ${facts.join(", ")}`;
}
