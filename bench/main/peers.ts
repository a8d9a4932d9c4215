/** Compares walraft's results with the other systems' results from the same run. */
import { DatabaseSync } from "node:sqlite";
import manifest from "../../deno.json" with { type: "json" };
import { nativeName } from "../baselines/native_baseline.ts";
import { RQLITE, RQLITE_WEAK } from "../baselines/rqlite_baseline.ts";
import { DQLITE, WALRAFT_WIRE, WALRAFT_WIRE_LEASES } from "../baselines/wire_systems.ts";
import { markdownTable, whole } from "../support/report.ts";
import { ratioText } from "../support/versions.ts";
import type { BenchLine } from "./bench_line.ts";

const NATIVE = nativeName("FULL");

/** Each configuration of walraft, and the systems that it is compared with. */
const PEERS: Readonly<Record<string, readonly string[]>> = {
  "walraft": [RQLITE, RQLITE_WEAK, NATIVE],
  "walraft, leases": [RQLITE, RQLITE_WEAK],
  [WALRAFT_WIRE.name]: [DQLITE.name],
  [WALRAFT_WIRE_LEASES.name]: [DQLITE.name],
};

const HEAD = ["walraft ÷ peer", "peer", "workload", "connections", "rate", "server CPU", "rows/s", "spread"];

/** Returns a table of ratios, or nothing if no peer was measured. Native SQLite always has one connection. */
export function peerComparison(lines: readonly BenchLine[]): string[] {
  const rows = lines.flatMap((own) =>
    lines.filter(({ system, workload, connections }) =>
      PEERS[own.system]?.includes(system) && workload === own.workload &&
      (connections === own.connections || system === NATIVE)
    ).map((peer) => [
      own.system,
      peer.system,
      own.title,
      String(own.connections),
      ratioText(own.rowsPerSecond, peer.rowsPerSecond),
      ratioText(cpuMsPerRow(own), cpuMsPerRow(peer)),
      `${whole(own.rowsPerSecond)} ÷ ${whole(peer.rowsPerSecond)}`,
      [own, peer].map(({ spread }) => spread?.toFixed(2) ?? "–").join(", "),
    ])
  );
  return rows.length === 0 ? [] : [markdownTable(HEAD, rows, 3)];
}

function cpuMsPerRow({ serverCpuMs, perSecond, rowsPerSecond }: BenchLine): number | null {
  return serverCpuMs === null ? null : serverCpuMs * perSecond / rowsPerSecond;
}

/** Returns the name and version of walraft and of each installed program that a benchmark uses. */
export async function programVersions(rqlite: string | undefined): Promise<string[]> {
  // These libraries have no command that prints their version.
  const debian = (name: string): string[] => ["dpkg-query", "--show", "--showformat=${Version}", name];
  const commands: Record<string, string[]> = {
    ...(rqlite === undefined ? {} : { rqlite: [rqlite, "-version"] }),
    dqlite: debian("libdqlite0"),
    MariaDB: ["mariadbd", "--version"],
    Galera: debian("galera-4"),
    sysbench: ["sysbench", "--version"],
    sqlite3: ["sqlite3", "--version"],
    Litestream: ["litestream", "version"],
  };
  using native = new DatabaseSync(":memory:");
  const { version: sqlite } = native.prepare("SELECT sqlite_version() AS version").get()!;
  const versions = [`walraft ${manifest.version}`, `node:sqlite ${sqlite}`];
  for (const [name, command] of Object.entries(commands)) {
    const version = await versionFrom(command);
    if (version !== undefined) versions.push(`${name} ${version}`);
  }
  return versions;
}

async function versionFrom([program, ...args]: readonly string[]): Promise<string | undefined> {
  try {
    const { stdout, stderr } = await new Deno.Command(program!, { args, stdin: "null" }).output();
    const text = new TextDecoder();
    // An unversioned rqlite build still prints Go's version, such as go1.26.8, which must not match.
    return /(?<![\w.])v?(\d+\.\d+\.\d+)/.exec(text.decode(stdout) + text.decode(stderr))?.[1];
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
