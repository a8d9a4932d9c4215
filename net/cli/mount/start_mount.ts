import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { isWalraftError } from "../../client/mod.ts";
import { visibleLines } from "../../common/table_format.ts";
import { connectMounts } from "../../mount/connection/mount_connection.ts";
import type { MountOptions } from "../../mount/mount_options.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import type { Output } from "../terminal/output.ts";

/** An application may retry a failing call in a loop, so the log repeats a message only this often. */
const REPEAT_MS = 1_000;
const RECENT_MESSAGES = 100;

/** Loads the mount, if this process can run one, and connects it to the cluster and the terminal. */
export async function startMount(
  options: MountOptions & ConnectionOptions,
  { client, output, signal }: ClientContext,
): Promise<number> {
  if (Deno.build.os !== "linux") {
    throw new Error("Cannot mount on this system: a mount needs Linux's FUSE; run the application on Linux");
  }
  if (Deno.permissions.querySync({ name: "ffi" }).state !== "granted") {
    throw new Error("Cannot mount without Deno's FFI permission; use `deno task mount`, or add --allow-ffi");
  }
  const { runMount } = await import("../../mount/run_mount.ts");
  const pageCountOf = async (database: string): Promise<number | undefined> => {
    try {
      return (await client.describeDatabase(database, { signal })).pages;
    } catch (error) {
      if (isWalraftError(error) && error.code === "database_not_found") return undefined;
      throw error;
    }
  };
  const cluster = connectMounts({ ...options, urls: client.nodes.urls });
  try {
    return await runMount(options, { cluster, pageCountOf, report: reporter(output), signal });
  } finally {
    cluster.close();
  }
}

function reporter(output: Output): (message: string) => void {
  const printedMs = new RecentMap<string, number>(RECENT_MESSAGES);
  return (message) => {
    if (performance.now() - (printedMs.get(message) ?? -Infinity) < REPEAT_MS) return;
    printedMs.set(message, performance.now());
    try {
      output.stderr(`walraft mount: ${visibleLines(message)}\n`);
    } catch {
      // A closed or full log must not stop the application.
    }
  };
}
