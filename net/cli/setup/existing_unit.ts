/** Reads the systemd unit that `install` would replace, which may have been set up by hand. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import { durationAlias } from "../../options/option_spec.ts";
import { readIfExists } from "../certs/placed_files.ts";
import type { InstalledNode } from "./installed_node.ts";
import { type Config, CONFIG_FILE, readJsonObject } from "./node_directory.ts";

/** The options that `init` and `install` decide. */
const GENERATED: readonly string[] = ["config", "bootstrap", "join", "shutdown-delay"];

/** Returns the options in a unit's `serve` command and in the config file that it names. */
export function optionsOf(unit: string): Config {
  const words = settingOf(unit, "ExecStart")?.match(/(?:"[^"]*"|'[^']*'|\S)+/g)?.map(unquote) ?? [];
  const args = words.slice(words.indexOf("serve") + 1);
  const flags: Record<string, string> = {};
  for (const [at, word] of args.entries()) {
    const [, name, value] = /^--([\w-]+)(?:=(.*))?$/.exec(word) ?? [];
    if (name !== undefined) flags[name] = value ?? args[at + 1] ?? "";
  }
  const directory = settingOf(unit, "WorkingDirectory") ?? "/";
  const config = flags.config === undefined ? {} : readJsonObject(resolve(directory, flags.config));
  const options: Config = { ...config, ...flags };
  for (const name of ["data", "raft-tls"]) {
    if (name in options) options[name] = resolve(directory, String(options[name]));
  }
  return options;
}

/** Reports the options that the node would lose with its unit. */
export function lostOptionProblems({ source }: InstalledNode, unitPath: string): string[] {
  const path = join(source, CONFIG_FILE);
  const kept = [...GENERATED, ...serveOptionsIn(readJsonObject(path)!)];
  const lost = serveOptionsIn(optionsOf(readIfExists(unitPath) ?? "")).filter((name) => !kept.includes(name));
  if (lost.length === 0) return [];
  const names = lost.sort().map((name) => `"${name}"`).join(", ");
  return [`${unitPath} has options that ${path} lacks: ${names}; add them, or remove them from the service`];
}

/** Reports the drop-in files that would make the service ignore the installed configuration. */
export function dropInProblems({ configDirectory }: InstalledNode, unitPath: string): string[] {
  const directory = `${unitPath}.d`;
  if (!existsSync(directory)) return [];
  const config = join(configDirectory, CONFIG_FILE);
  return [...Deno.readDirSync(directory)].filter(({ name }) => name.endsWith(".conf")).flatMap(({ name }) => {
    const path = join(directory, name);
    const command = settingOf(readIfExists(path) ?? "", "ExecStart");
    if (command === undefined || command.includes(config)) return [];
    return [
      `${path} starts the node without ${config}; move its options to ${CONFIG_FILE}, and remove ExecStart`,
    ];
  });
}

function serveOptionsIn(config: Config): string[] {
  return SERVE_OPTIONS
    .filter((spec) => spec.name in config || (durationAlias(spec) ?? spec).name in config)
    .map(({ name }) => name);
}

/** Returns the last value of a setting, which may continue over several lines. */
function settingOf(unit: string, name: string): string | undefined {
  const text = unit.replace(/^\s*[#;].*\r?\n/gm, "").replace(/\\\r?\n/g, " ");
  return [...text.matchAll(new RegExp(`^\\s*${name} *=(.*)`, "gm"))].at(-1)?.[1]?.trim();
}

function unquote(word: string): string {
  return word.replace(/(["'])(.*?)\1/g, "$2").replace(/([%$])\1/g, "$1");
}
