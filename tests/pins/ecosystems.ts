/** Finds the repository's pinned versions, and asks each ecosystem's client for the latest releases. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { basename, dirname } from "node:path";
import { JDBC_DRIVERS } from "../clients/jdbc.ts";
import type { Pin } from "./report.ts";

const ROOT = new URL("../../", import.meta.url);
/** Scripts and tests name the packages that they install. */
const SCRIPTS = ["*.ts", "package.json", ".ci", ":!tests/pins"];

function runIn(directory: string, program: string, ...args: readonly string[]): string {
  const cwd = new URL(directory, ROOT);
  return execFileSync(program, args, { cwd, encoding: "utf8", stdio: "pipe" }).trim();
}

function run(program: string, ...args: readonly string[]): string {
  return runIn(".", program, ...args);
}

function trackedFiles(...paths: readonly string[]): string[] {
  return run("git", "ls-files", "--", ...paths).split("\n");
}

/** @param pattern captures a package's name and version */
function pinsIn(paths: readonly string[], pattern: RegExp, latestOf: (name: string) => string): Pin[] {
  const matches = trackedFiles(...paths)
    .flatMap((path) => [...Deno.readTextFileSync(new URL(path, ROOT)).matchAll(pattern)]);
  return [...Map.groupBy(matches, ([, name]) => name!)].flatMap(([name, uses]) => {
    const latest = latestOf(name);
    return [...new Set(uses.map(([, , version]) => version!))].map((version) => ({ name, version, latest }));
  });
}

function denoImports(config: string): Pin[] {
  // By default, Deno omits a package whose latest release is less than a day old.
  const table = runIn(dirname(config), Deno.execPath(), "outdated", "--min-dep-age=0");
  return [...table.matchAll(/npm:(\S+) +│ (\S+) +│ \S+ +│ (\S+)/g)]
    .map(([, name, version, latest]) => ({ name: name!, version: version!, latest: latest! }));
}

function goModules(goMod: string): Pin[] {
  const format = "{{if and .Update (not .Indirect)}}{{.Path}} {{.Version}} {{.Update.Version}}{{end}}";
  const lines = runIn(dirname(goMod), "go", "list", "-m", "-u", "-f", format, "all");
  return [...lines.matchAll(/(\S+) (\S+) (\S+)/g)]
    .map(([, name, version, latest]) => ({ name: name!, version: version!, latest: latest! }));
}

/** Maven has no command that only prints the latest version, but the downloaded file's name has it. */
function jdbcDriver({ group, name, version }: typeof JDBC_DRIVERS[number]): Pin {
  const directory = Deno.makeTempDirSync({ prefix: "walraft-outdated-" });
  try {
    const artifact = `-Dartifact=${group}:${name}:RELEASE`;
    run("mvn", "-q", "-B", "dependency:copy", artifact, `-DoutputDirectory=${directory}`);
    return { name, version, latest: basename(readdirSync(directory)[0]!, ".jar").replace(`${name}-`, "") };
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

function latestOnConda(name: string): string {
  return /^ *Version +(\S+)$/m.exec(run("micromamba", "search", "-c", "conda-forge", name))![1]!;
}

/** Each function returns at least the outdated pins of its ecosystem. */
export const ECOSYSTEMS: Readonly<Record<string, () => Pin[]>> = {
  "deno.json": () => trackedFiles("*deno.json").flatMap(denoImports),
  npm: () =>
    pinsIn(
      SCRIPTS,
      /(?<=[\s"`(]|npm:)((?:@[\w-]+\/)?[a-z][\w-]*)@(\d+\.\d+\.\d+(?:-[\w.]+)?)(?![.\d])/g,
      (name) => run("npm", "view", name, "version"),
    ),
  PyPI: () =>
    pinsIn(
      SCRIPTS,
      /"([\w-]+)==([\d.]+)"/g,
      (name) => JSON.parse(run("python3", "-m", "pip", "index", "versions", "--json", name)).latest,
    ),
  Go: () => [
    ...trackedFiles("*go.mod").flatMap(goModules),
    ...pinsIn(
      SCRIPTS,
      /go install (\S+)\/cmd\/\w+@(v[\d.]+)/g,
      (name) => run("go", "list", "-m", "-f", "{{.Version}}", `${name}@latest`),
    ),
  ],
  Cargo: () =>
    pinsIn(
      ["*Cargo.toml"],
      /^([\w-]+) = .*"=([\d.]+)"/gm,
      (name) => /^version: (\S+)/m.exec(run("cargo", "info", name))![1]!,
    ),
  Maven: () => JDBC_DRIVERS.map(jdbcDriver),
  conda: () => pinsIn([".ci/install"], /from_conda '([\w-]+)=([\d.*]+)'/g, latestOnConda),
};
