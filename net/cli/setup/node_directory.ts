/** The layout of a node's directory, which `init` writes and `install` reads. */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { join, resolve } from "node:path";
import { messageOf } from "../../../core/base/thrown.ts";
import { withoutByteOrderMarks } from "../../common/secret_file.ts";
import { UsageError } from "../../common/usage_error.ts";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { readIfExists } from "../certs/placed_files.ts";

export const CONFIG_FILE = "walraft.json";
export const KEYS_FILE = "archive.env";
/** The default data directory, which `install` replaces with the system's. */
export const LOCAL_DATA = "data";
export const CERTIFICATE_FILES: readonly string[] = ["ca.pem", "key.pem", "cert.pem"];

export const FILE_OPTIONS: readonly string[] = SERVE_OPTIONS
  .filter((spec) => "value" in spec && spec.value === "FILE").map(({ name }) => name);
/** The options whose value is a bucket or a directory. */
export const STORE_OPTIONS: readonly string[] = ["archive", "fleet"];

export type Config = Record<string, unknown>;

export function readJsonObject(path: string): Config | undefined {
  const text = readIfExists(path);
  if (text === undefined) return undefined;
  try {
    const value: unknown = JSON.parse(text);
    if (value instanceof Object && !Array.isArray(value)) return value as Config;
    throw new Error("it must contain one JSON object");
  } catch (cause) {
    throw new UsageError(`Cannot parse ${path}: ${messageOf(cause)}`, { cause });
  }
}

export function jsonText(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}

export function isCertificateFor(pem: string, host: string): boolean {
  const certificate = new X509Certificate(withoutByteOrderMarks(pem));
  if (isIP(host) !== 0) return Boolean(certificate.checkIP(host));
  // Deno's `checkHost` is case-sensitive.
  const names = certificate.subjectAltName?.toLowerCase().split(", ") ?? [];
  return [host, host.replace(/^[^.]+/, "*")].some((name) => names.includes(`dns:${name.toLowerCase()}`));
}

/** Returns the paths of the files that a node with this configuration reads. */
export function filesOf(config: Config): string[] {
  const directory = config["raft-tls"];
  return [
    ...typeof directory === "string" ? CERTIFICATE_FILES.map((name) => join(directory, name)) : [],
    ...FILE_OPTIONS.map((name) => config[name]).filter((path) => typeof path === "string"),
  ];
}

/** Returns a configuration whose files are found from any working directory. */
export function withFilesIn(directory: string, config: Config): Config {
  const names = ["raft-tls", ...FILE_OPTIONS].filter((name) => typeof config[name] === "string");
  return {
    ...config,
    ...Object.fromEntries(names.map((name) => [name, resolve(directory, config[name] as string)])),
  };
}

/** Returns the shell command that runs a node without systemd, which would otherwise read the bucket's keys. */
export function serveCommand(directory: string): string {
  const serve = `walraft serve --config ${CONFIG_FILE}`;
  const hasKeys = existsSync(join(directory, KEYS_FILE));
  return `cd ${shellQuote(directory)} && ${hasKeys ? `(set -a; . ./${KEYS_FILE}; exec ${serve})` : serve}`;
}
