/**
 * `walraft mount`, with faults on its link to the cluster. Each call reads its fault from the file that
 * FAULT_FILE names.
 */
import { NodeError } from "../../core/base/errors.ts";
import { LeaseExpired } from "../../core/mount/lease.ts";
import type { Mounts } from "../../core/service/mounts.ts";
import { parseCommandLine } from "../../net/cli/arguments.ts";
import type { ConnectionOptions } from "../../net/cli/connection/client_command.ts";
import { queriesOf } from "../../net/cli/mount/start_mount.ts";
import { connect } from "../../net/client/mod.ts";
import { connectMounts } from "../../net/mount/connection/mount_connection.ts";
import type { MountOptions } from "../../net/mount/mount_options.ts";
import { runMount } from "../../net/mount/run_mount.ts";

/** `reject` and `fail reads` last until they are replaced. `hold` delays a commit's response until then. */
export type Fault = "" | "reject" | "lose request" | "lose response" | "hold" | "fail reads" | "expire";

const path = Deno.env.get("FAULT_FILE")!;
const fault = () => Deno.readTextFileSync(path) as Fault;
const { options } = parseCommandLine(Deno.args, {}, Deno.readTextFileSync, "") as {
  options: MountOptions & ConnectionOptions;
};
const real = connectMounts(options);

const cluster: Mounts = {
  ...real,
  async commitMount(part, timeoutMs) {
    const hasFaults = part.isLast &&
      (options.files.length === 0 || part.database !== options.ordinaryFiles.database);
    const current = hasFaults ? fault() : "";
    if (current === "reject") throw new NodeError("bad_request", "injected rejection");
    const version = current === "lose request" ? 0 : await real.commitMount(part, timeoutMs);
    if (current === "hold") console.error("Holding a response");
    while (hasFaults && fault() === "hold") await new Promise((resolve) => setTimeout(resolve, 10));
    if (!current.startsWith("lose")) return version;
    Deno.writeTextFileSync(path, "");
    throw new NodeError("commit_unknown", "injected loss");
  },
  fenceMount(owner, database, timeoutMs) {
    if (fault() !== "expire") return real.fenceMount(owner, database, timeoutMs);
    Deno.writeTextFileSync(path, "");
    return Promise.reject(new LeaseExpired("injected expiry"));
  },
  readMount: (request, timeoutMs) =>
    fault() === "fail reads"
      ? Promise.reject(new NodeError("internal", "injected failure"))
      : real.readMount(request, timeoutMs),
};

const stopped = new AbortController();
Deno.addSignalListener("SIGTERM", () => stopped.abort("SIGTERM"));
const context = {
  cluster,
  queries: queriesOf(connect(options.urls, { ...options.token && { token: options.token } }), stopped.signal),
  report: console.error,
  signal: stopped.signal,
};
Deno.exit(await runMount(options, context, () => {}));
