/**
 * Extracts a version's public interface: options, exports, the HTTP API, metrics, events, dot commands and
 * dqlite requests. `surface.json` records it for the last release, and `surface_test.ts` checks the current
 * version against that file.
 *
 * To record the last release: `deno run -A tests/formats/surface.ts && deno fmt`
 */
import { fail } from "node:assert/strict";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { extractRelease, LAST_RELEASE } from "../cluster/older_program.ts";
import { NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import type { Schema } from "./openapi_cover.ts";

export const SURFACE_FILE: URL = new URL("surface.json", import.meta.url);

export interface Surface {
  readonly commit: string;
  readonly version: string;
  /** Options by command. Each option is also an environment variable and a config file key. */
  readonly options: { readonly [command: string]: readonly Option[] };
  /** Exported names by module, including members such as `Client.databases`. */
  readonly exports: { readonly [module: string]: readonly string[] };
  readonly metrics: readonly string[];
  readonly events: readonly string[];
  readonly dotCommands: readonly string[];
  readonly dqliteRequests: { readonly [kind: string]: number };
  readonly openapi: Schema;
}

export interface Option {
  readonly name: string;
  readonly kind: string;
  readonly default?: string | number | boolean;
  readonly choices?: readonly string[];
  readonly min?: number;
  readonly max?: number;
}

/** @param root the root of a source tree, with a trailing `/` */
export async function readSurface(root: string, commit: string): Promise<Surface> {
  const project = JSON.parse(await Deno.readTextFile(`${root}deno.json`));
  const { COMMANDS } = await import(`${root}net/cli/commands.ts`);
  const { RequestType } = await import(`${root}net/protocols/dqlite/codec/request.ts`);
  return {
    commit,
    version: project.version,
    options: Object.fromEntries(
      (COMMANDS as { name: string; options: Option[] }[]).map(({ name, options }) => [
        name,
        options.map(toOption),
      ]),
    ),
    exports: await readExports(root, project),
    events: await readEvents(root),
    dqliteRequests: RequestType,
    ...await askNode(root),
  };
}

function toOption({ name, kind, default: standard, choices, min, max }: Option): Option {
  return JSON.parse(JSON.stringify({ name, kind, default: standard, choices, min, max }));
}

interface DocSymbol {
  readonly name: string;
  readonly declarations: readonly {
    readonly def?: {
      readonly methods?: readonly { readonly name: string }[];
      readonly properties?: readonly { readonly name: string }[];
      readonly extends?: string | readonly unknown[];
    };
  }[];
}

async function readExports(
  root: string,
  { name, exports, imports }: {
    name: string;
    exports: string | Record<string, string>;
    imports: Record<string, string>;
  },
): Promise<Surface["exports"]> {
  const paths = typeof exports === "string" ? { ".": exports } : exports;
  const own = Object.entries(paths).map(([path, file]) => [name + path.slice(1), file] as const);
  const mapped = Object.entries(imports).filter(([specifier]) => specifier.startsWith(`${name}/`));
  const modules = new Map<string, readonly DocSymbol[]>();
  for (const [module, file] of [...own, ...mapped]) {
    const { stdout } = await new Deno.Command(Deno.execPath(), { args: ["doc", "--json", file], cwd: root })
      .output();
    const [{ symbols }] = Object.values(JSON.parse(new TextDecoder().decode(stdout)).nodes) as [
      { symbols: DocSymbol[] },
    ];
    modules.set(module, symbols);
  }
  const all = [...modules.values()].flat();
  return Object.fromEntries(
    [...modules].map(([module, symbols]) => {
      const names = symbols.flatMap((each) => [
        each.name,
        ...new Set(membersOf(each, all).map((member) => `${each.name}.${member}`)),
      ]);
      return [module, names.sort()];
    }),
  );
}

/** Returns the members of a class or interface, including inherited ones. */
function membersOf({ declarations }: DocSymbol, all: readonly DocSymbol[]): string[] {
  return declarations.flatMap(({ def = {} }) => {
    const parent = all.find(({ name }) => name === def.extends);
    const own = [...def.methods ?? [], ...def.properties ?? []].map(({ name }) => name);
    return parent === undefined ? own : [...own, ...membersOf(parent, all)];
  });
}

/** Returns the names of the server log's events. */
async function readEvents(root: string): Promise<string[]> {
  const { LOG_EVENTS } = await import(`${root}core/base/monitoring/log_events.ts`);
  return Object.keys(LOG_EVENTS).sort();
}

/** Starts a node to collect the parts of the interface that are available only at run time. */
async function askNode(root: string): Promise<Pick<Surface, "metrics" | "dotCommands" | "openapi">> {
  await using cluster = await ProcessCluster.empty([
    "--exit-with-parent",
  ]);
  const node: NodeProcess = cluster.addNode();
  node.program = `${root}main.ts`;
  node.start();
  await cluster.ready();
  const { body: metrics } = await node.request("GET", "/metrics");
  const { body: openapi } = await node.request("GET", "/v1/openapi.json");
  const shell = new Deno.Command(Deno.execPath(), {
    args: ["run", ...PERMISSIONS, node.program, "shell", "--url", node.url, "-c", ".help"],
  });
  const { stdout, success } = await shell.output();
  if (!success) fail("walraft shell failed");
  return {
    metrics: [...String(metrics).matchAll(/^# TYPE (\w+)/gm)].map(([, name]) => name as string).sort(),
    dotCommands: [...new TextDecoder().decode(stdout).matchAll(/^ *(\.\w+)/gm)].map(([, name]) =>
      name as string
    ).sort(),
    openapi,
  };
}

if (import.meta.main) {
  const { directory } = await extractRelease(LAST_RELEASE);
  const surface = await readSurface(`${directory}/`, LAST_RELEASE);
  Deno.writeTextFileSync(SURFACE_FILE, JSON.stringify(surface));
}
