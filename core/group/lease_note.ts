import type { Disk } from "../base/ports.ts";
import { replaceFile } from "../log/replace_file.ts";

/** A marker file that exists if this node has ever used leader leases. */
export const LEASE_NOTE_PATH = "raft/leases";

/** The marker's contents: a format version, for future extensions. */
export const LEASE_NOTE = new TextEncoder().encode("1\n");

/**
 * Durably records that this node grants leader leases. Call before granting the first lease. Turning leases
 * off does not remove the record, because a lease from before the restart may still be in effect.
 * @returns whether a previous run may have granted leases
 */
export async function noteLeases(disk: Disk, isOn: boolean): Promise<boolean> {
  const wasOn = disk.exists(LEASE_NOTE_PATH);
  if (isOn && !wasOn) await replaceFile(disk, LEASE_NOTE_PATH, LEASE_NOTE);
  // The file may be visible but not yet durable.
  else if (isOn) await disk.syncDirectory("raft");
  return wasOn;
}
