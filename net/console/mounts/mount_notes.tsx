import { toHash } from "../place.ts";
import { type DatabaseMount, useMount } from "./use_mount.ts";

/** Explains why the selected database is read-only. */
export function MountNote({ database }: { readonly database: string }) {
  const { owner, rejectsWrites, others } = useMount();
  if (!rejectsWrites) return null;
  const together = others.length === 0 ? "" : `, together with ${others.join(", ")}`;
  return (
    <div class="note" role="status">
      {owner === undefined
        ? `${database} is from a mount${together}, and is not mounted now.`
        : `${database} is mounted by ${owner}${together}.`} Only a mount can write to it.{" "}
      <a href={toHash({ view: "cluster", database, rest: [] })}>Show mounts</a>
    </div>
  );
}

interface PartWarningProps {
  readonly database: string;
  readonly mount: DatabaseMount;
  /** Whether `walraft rollback` can do the same for the whole mount. */
  readonly isRollback?: boolean;
}

/** Warns before a database is replaced or dropped without the rest of its mount. */
export function PartWarning({ database, mount: { others }, isRollback }: PartWarningProps) {
  if (others.length === 0) return null;
  const command = `walraft rollback ${[database, ...others].join(" --with ")} --as-of TIME`;
  return (
    <p role="alert" class="warning">
      This changes only part of a mount, which also has{" "}
      {others.join(", ")}. Unless all of its databases have the same point in time, rows can refer to missing
      files. {isRollback
        ? (
          <>
            To roll back the whole mount, run <code>{command}</code>.
          </>
        )
        : null}
    </p>
  );
}
