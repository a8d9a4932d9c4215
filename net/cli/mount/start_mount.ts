import { resolve } from "node:path";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { isWalraftError, type TokenFunction } from "../../client/mod.ts";
import { isPipeOrDevice } from "../../common/special_files.ts";
import { visibleLines } from "../../common/table_format.ts";
import { connectMounts } from "../../mount/connection/mount_connection.ts";
import { RenewedToken } from "../../mount/connection/renewed_token.ts";
import type { MountOptions } from "../../mount/mount_options.ts";
import { type ClientContext, type ConnectionOptions, openClient } from "../connection/client_command.ts";
import type { Output } from "../terminal/output.ts";

/** An application may retry a failing call in a loop, so the log repeats a message only this often. */
const REPEAT_MS = 1_000;
const RECENT_MESSAGES = 100;
/** Enough for the longest token and many comments. */
const TOKEN_FILE_BYTES_MAX = 64 * 1024;

/** Loads the mount, if this process can run one, and connects it to the cluster and the terminal. */
export async function startMount(
  options: MountOptions & ConnectionOptions,
  { output, signal }: ClientContext,
): Promise<number> {
  if (Deno.build.os !== "linux") {
    throw new Error("Cannot mount on this system: a mount needs Linux's FUSE; run the application on Linux");
  }
  if (Deno.permissions.querySync({ name: "ffi" }).state !== "granted") {
    throw new Error("Cannot mount without Deno's FFI permission; use `deno task mount`, or add --allow-ffi");
  }
  const { runMount } = await import("../../mount/run_mount.ts");
  const report = reporter(output);
  const renewed = await renewedToken(options, report);
  const currentToken: TokenFunction = async ({ refresh }) => {
    if (refresh) await renewed!.renew();
    return renewed!.current;
  };
  const client = openClient(
    { ...options, token: renewed === undefined ? options.token : currentToken },
    output,
  );
  const pageCountOf = async (database: string): Promise<number | undefined> => {
    try {
      return (await client.describeDatabase(database, { signal })).pages;
    } catch (error) {
      if (isWalraftError(error) && error.code === "database_not_found") return undefined;
      throw error;
    }
  };
  const cluster = connectMounts({ ...options, urls: client.nodes.urls, token: renewed ?? options.token });
  try {
    return await runMount(options, { cluster, pageCountOf, report, signal });
  } finally {
    cluster.close();
  }
}

/** Returns undefined unless the token comes from a file that can be read again. */
async function renewedToken(
  { tokenFile }: ConnectionOptions,
  report: (message: string) => void,
): Promise<RenewedToken | undefined> {
  if (tokenFile === undefined || isPipeOrDevice(tokenFile.path)) return undefined;
  const { readFileLater } = await import("../../mount/system/descriptor.ts");
  const read = (path: string): Promise<string> => readFileLater(path, TOKEN_FILE_BYTES_MAX);
  return new RenewedToken({ ...tokenFile, path: resolve(tokenFile.path) }, read, report);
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
