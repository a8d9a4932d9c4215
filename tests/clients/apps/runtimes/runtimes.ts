/** Builds and starts `counter.mjs` in each runtime, with telemetry turned off. */
import { ok } from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { NodeProgram } from "../node_program.ts";

export interface AppRuntime {
  /** The npm packages to install, in addition to Kysely. */
  readonly packages: string;
  /** Pages that show the counter. */
  readonly pages: readonly string[];
  start(directory: string, port: number): Promise<NodeProgram>;
}

const DRIZZLE_0 = "drizzle-orm@0.45.4";
const DRIZZLE_1 = "drizzle-orm@1.0.0-rc.6";
const ENV = { DO_NOT_TRACK: "1", NEXT_TELEMETRY_DISABLED: "1", NEXT_IGNORE_INCORRECT_LOCKFILE: "1" };

function writeFiles(directory: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    Deno.mkdirSync(dirname(`${directory}/${name}`), { recursive: true });
    Deno.writeTextFileSync(`${directory}/${name}`, text);
  }
}

async function build(directory: string, program: string, ...args: string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd: directory, env: ENV })
    .output();
  ok(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
}

function serve(directory: string, port: number, program: string, ...args: string[]): Promise<NodeProgram> {
  const url = `http://127.0.0.1:${port}`;
  return NodeProgram.start({ directory, program, args, url, path: "/actions/ready", env: ENV });
}

/** Install scripts are skipped, so the executable is only in the package for this platform. */
function executable(directory: string, scope: string, name: string): string {
  const packages = `${directory}/node_modules/${scope}`;
  return [...Deno.readDirSync(packages)].map((each) => `${packages}/${each.name}/bin/${name}`).sort()
    .findLast((path) => existsSync(path) && !path.includes("musl"))!;
}

function workerd(compatibilityDate: string): AppRuntime {
  return {
    packages: `workerd@1.20270101.1 esbuild@0.28.2 ${DRIZZLE_0}`,
    pages: [],
    async start(directory, port) {
      writeFiles(directory, {
        "worker.mjs": 'import { handle } from "./counter.mjs"; export default { fetch: handle };',
        "config.capnp": `using W = import "/workerd/workerd.capnp";
          const config :W.Config = (
            services = [
              (name = "app", worker = (
                modules = [(name = "app", esModule = embed "bundle.mjs")],
                compatibilityDate = "${compatibilityDate}")),
              (name = "internet", network = (allow = ["127.0.0.1/32"]))],
            sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "app")]);`,
      });
      const esbuild = executable(directory, "@esbuild", "esbuild");
      await build(directory, esbuild, "worker.mjs", "--bundle", "--format=esm", "--outfile=bundle.mjs");
      return await serve(
        directory,
        port,
        executable(directory, "@cloudflare", "workerd"),
        "serve",
        "config.capnp",
      );
    },
  };
}

const bun: AppRuntime = {
  packages: `bun@1.5.0 ${DRIZZLE_1}`,
  pages: [],
  start(directory, port) {
    writeFiles(directory, {
      "server.mjs": `import { handle } from "./counter.mjs";
        Bun.serve({ hostname: "127.0.0.1", port: ${port}, idleTimeout: 0, fetch: handle });`,
    });
    return serve(directory, port, executable(directory, "@oven", "bun"), "--no-install", "server.mjs");
  },
};

/** No page opts out of caching. Next.js tries to prerender those that have no parameter. */
function next(packages: string): AppRuntime {
  const readers = ["client", "transaction", "kysely", "drizzle"];
  const page = (reader: string): string => `import { readers } from "../../counter.mjs";
    export default async () => <p>{"counter=" + (await readers.${reader}()).n + ";"}</p>;`;
  return {
    packages,
    pages: [...readers, "parameter"].map((name) => `/${name}`),
    async start(directory, port) {
      await Deno.remove(`${directory}/.next`, { recursive: true }).catch(() => {});
      writeFiles(directory, {
        ...Object.fromEntries(readers.map((reader) => [`app/${reader}/page.js`, page(reader)])),
        "app/[id]/page.js": page("client"),
        "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;",
        "app/actions/[name]/route.js": 'export { handle as GET } from "../../../counter.mjs";',
      });
      const command = "node_modules/next/dist/bin/next";
      await build(directory, "node", command, "build");
      return await serve(directory, port, "node", command, "start", "-H", "127.0.0.1", "-p", String(port));
    },
  };
}

/** The first word of a name is the installation directory. */
export const RUNTIMES: Readonly<Record<string, AppRuntime>> = {
  "workerd": workerd("2026-12-01"),
  "workerd without the cache option": workerd("2024-01-01"),
  "bun": bun,
  "next-14": next(`next@14.2.35 react@18.3.1 react-dom@18.3.1 ${DRIZZLE_0}`),
  "next-16": next(`next@16.5.3 react@19.3.1 react-dom@19.3.1 ${DRIZZLE_1}`),
};
