import type { EventSink } from "../base/ports.ts";

/** The `--allow-sys` permissions that a node uses, each with the effect of running without it. */
export const SYSTEM_PERMISSIONS = {
  setPriority: "long statements keep their CPU priority",
  statfs: "free disk space is not monitored",
  networkInterfaces: "any address that can be bound counts as local",
  systemMemoryInfo: "a container's memory limit is ignored",
} as const;

/** Logs a warning for each permission that a custom `deno run` command omits. */
export function reportMissingPermissions(events: EventSink): void {
  for (const [kind, effect] of Object.entries(SYSTEM_PERMISSIONS)) {
    const { state } = Deno.permissions.querySync({ name: "sys", kind } as Deno.SysPermissionDescriptor);
    if (state !== "granted") {
      events.event("permission_missing", { effect, advice: `add ${kind} to --allow-sys` });
    }
  }
}
