import { existsSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { isWildcard, parseHostPort } from "../../common/host_port.ts";
import { isOwnHost } from "../../node/own_member.ts";
import type { ServeOptions } from "../../server/serve_options.ts";
import { PRIVATE, PUBLIC, readIfExists } from "../certs/placed_files.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { systemdUnit } from "../deployment/systemd_unit.ts";
import { dropInProblems, lostOptionProblems } from "./existing_unit.ts";
import type { InstallOptions } from "./install.ts";
import { bucketProblems, dataProblems, hasData, portProblems, systemProblems } from "./install_checks.ts";
import { InstallPlan } from "./install_plan.ts";
import { type InstalledNode, readInstalledNode } from "./installed_node.ts";
import { isRunning, type Machine, mustRun, serviceUser, USER } from "./machine.ts";
import { CONFIG_FILE, KEYS_FILE } from "./node_directory.ts";
import { ownExecutable } from "./own_executable.ts";

const UNIT_PATH = "/etc/systemd/system/walraft.service";
const UNIT_HEADER = "# Written by walraft install. Use systemctl edit walraft for your own settings.\n";

/** This is shorter than the unit's restart delay, so that no failed start goes unnoticed. */
const POLL_MS = 500;
/** The first start unpacks the program, which can take minutes on a slow machine. */
const START_MS_MAX = 300_000;
/** A node that its cluster rejects exits shortly after it starts listening. */
const SETTLE_MS = 3_000;

export async function runInstall(
  options: InstallOptions,
  context: CommandContext,
  machine: Machine,
): Promise<number> {
  const { output, signal } = context;
  const node = await readInstalledNode(resolve(options.dir), machine.root);
  const serve = node.service.node;
  const unmet = await systemProblems(machine, node.source);
  if (unmet.length > 0 && options.dryRun) {
    // A preview is still useful, but planning can fail for the reasons that are reported next.
    const preview = await planInstall(node, options, context, machine).catch(() => undefined);
    for (const { text } of preview?.steps ?? []) output.stdout(`would ${text}\n`);
    failIfAny([...unmet, ...preview?.problems ?? bucketProblems(node, defaultHome(machine))]);
  }
  failIfAny(unmet);
  // Concurrent runs would act on outdated plans.
  using lock = await Deno.open(`${machine.root}/etc/systemd/system`);
  await lock.lock(true);
  const plan = await planInstall(node, options, context, machine);
  const wasRunning = await isRunning(machine);
  failIfAny([...plan.problems, ...wasRunning ? [] : portProblems(serve)]);
  const host = serve.advertiseRaft && parseHostPort(serve.advertiseRaft, CONFIG_FILE).host;
  if (host && !isOwnHost(host)) {
    output.stderr(
      `warning: ${options.dir} is for ${host}, which is not this machine unless it is behind NAT\n`,
    );
  }

  // systemd keeps restarting a failing node, which could then start with a mix of old and new files.
  const stops = hasOwnUnit(machine) && plan.written.length > 0 &&
    !(wasRunning && hasData(serve.dataDirectory));
  const keepsRunning = wasRunning && !stops;
  const stop = { text: "stop walraft.service", run: () => mustRun(machine, "systemctl", "stop", "walraft") };
  const start = {
    text: keepsRunning ? "keep walraft.service enabled and running" : "enable and start walraft.service",
    async run(): Promise<void> {
      // An interrupted run may have written the unit without loading it.
      await mustRun(machine, "systemctl", "daemon-reload");
      await mustRun(machine, "systemctl", "enable", "walraft");
      if (!keepsRunning) await startService(serve, machine, signal);
    },
  };
  for (const { text, run } of [...stops ? [stop] : [], ...plan.steps, start]) {
    signal.throwIfAborted();
    output.stdout(`${options.dryRun ? "would " : ""}${text}\n`);
    if (!options.dryRun) await run();
  }
  if (options.dryRun) return EXIT.ok;
  output.stdout(
    keepsRunning && needsRestart(serve, plan.written)
      ? "The changes apply at the next start. When walraft status --check succeeds, run: sudo systemctl restart walraft\n"
      : "The node is running. Check the cluster with walraft status, and the server log with journalctl -u walraft.\n",
  );
  return EXIT.ok;
}

async function planInstall(
  node: InstalledNode,
  { replace }: InstallOptions,
  context: CommandContext,
  machine: Machine,
): Promise<InstallPlan> {
  const executable = await ownExecutable(context);
  if (executable === undefined) {
    throw new Error("Cannot install from source; run deno task build, and then dist/walraft install");
  }
  const { service } = node;
  const program = machine.root + executable.path;
  const unitPath = machine.root + UNIT_PATH;
  const user = await serviceUser(machine);
  const plan = new InstallPlan(machine, user, replace);
  plan.addUser();
  for (const path of [program, join(node.configDirectory, CONFIG_FILE)]) await plan.requireReachable(path);
  for (const path of node.externalFiles) await plan.requireReadable(path);
  await plan.addFile(program, executable.bytes, 0o755, "root");
  for (const path of new Set([service.node.dataDirectory, ...service.directories])) {
    await plan.addDirectory(path);
  }
  for (const [path, text] of node.files) {
    await plan.addFile(path, text, PRIVATE, basename(path) === KEYS_FILE ? "root" : USER);
  }
  const unit = systemdUnit(service, { installedCommand: [program] });
  await plan.addFile(unitPath, UNIT_HEADER + unit.slice(unit.search(/^\[Unit\]/m)), PUBLIC, "root");
  for (const problem of dataProblems(node, readIfExists(unitPath) ?? "")) plan.problems.push(problem);
  if (!replace && !existsSync(unitPath) && hasData(service.node.dataDirectory)) {
    plan.problems.push(
      `${service.node.dataDirectory} holds data from an unknown node; if it is left over from another cluster, ` +
        "move it away, and if it belongs to this node, pass --replace, which keeps the data",
    );
  }
  for (const problem of dropInProblems(node, unitPath)) plan.problems.push(problem);
  if (!hasOwnUnit(machine)) {
    for (const problem of lostOptionProblems(node, unitPath)) plan.problems.push(problem);
  }
  for (const problem of bucketProblems(node, user?.home ?? defaultHome(machine))) plan.problems.push(problem);
  return plan;
}

function defaultHome({ root }: Machine): string {
  return `${root}/home/${USER}`;
}

function hasOwnUnit({ root }: Machine): boolean {
  return readIfExists(root + UNIT_PATH)?.startsWith(UNIT_HEADER) ?? false;
}

function failIfAny(problems: readonly string[]): void {
  if (problems.length > 0) {
    throw new Error(["Cannot install the node; nothing was changed", ...problems].join("\n  "));
  }
}

/** Waits until the node listens. It cannot become ready before the other nodes are installed. */
async function startService({ http }: ServeOptions, machine: Machine, signal: AbortSignal): Promise<void> {
  // Unlike `start`, this also ends the delay after an earlier failure.
  await mustRun(machine, "systemctl", "restart", "walraft");
  const loopback = http.host.includes(":") ? "::1" : "127.0.0.1";
  const address = isWildcard(http.host) ? { ...http, host: loopback } : http;
  let listeningMs = 0;
  for (let waitedMs = 0; waitedMs < START_MS_MAX && await isRunning(machine); waitedMs += POLL_MS) {
    if (listeningMs >= SETTLE_MS) return;
    if (await machine.isListening(address)) listeningMs += POLL_MS;
    await machine.sleep(POLL_MS);
    signal.throwIfAborted();
  }
  const { text } = await machine.run("journalctl", "--unit=walraft", "--output=cat", "--lines=8");
  throw new Error(
    `The node is installed, but did not start. Its log (journalctl -u walraft) ends with:\n${text}`,
  );
}

/** A running node reloads only its certificates and its token file. */
function needsRestart({ tls, raftTls, tokenFile }: ServeOptions, written: readonly string[]): boolean {
  const reloaded = [...Object.values(tls ?? {}), ...Object.values(raftTls ?? {}), tokenFile?.path];
  return written.some((path) => !reloaded.includes(path));
}
