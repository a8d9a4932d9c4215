/** Validates a mount's record, and explains why a mount differs from the stored one. */
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { databasesIn, mountOptionsText } from "../../base/mounts/mount_options_text.ts";
import type { MountRecord } from "../../service/mounts.ts";
import { encodeRecord } from "./record_table.ts";

/** @throws NodeError `bad_request` unless the record names exactly these databases */
export function checkRecord(record: MountRecord, names: readonly string[]): void {
  const invalid = (reason: string): NodeError => new NodeError("bad_request", `Cannot mount: ${reason}`);
  if (JSON.stringify(databasesIn(record).sort()) !== JSON.stringify(names.toSorted())) {
    throw invalid(`the directory's record must name each of the mount's databases once: ${names.join(", ")}`);
  }
  const bytes = new TextEncoder().encode(encodeRecord(record)).length;
  if (bytes > LIMITS.mountRecordBytesMax) {
    throw invalid(
      `the paths and patterns have ${bytes} bytes, but the limit is ${LIMITS.mountRecordBytesMax}; use fewer patterns`,
    );
  }
}

/** @param given the mount's own record */
export function differsFromRecord(name: string, stored: MountRecord, given: MountRecord): NodeError {
  return new NodeError(
    "statement_refused",
    `Cannot mount ${name}: it is recorded with the options ${mountOptionsText(stored)}, ` +
      `but this mount has ${mountOptionsText(given)}. Use the recorded options. ` +
      "To change them, stop all mounts, and run walraft files upload DIRECTORY with the new " +
      "--replicate, --files and --exclude options on the last owner",
  );
}
