/** Decides what `init` writes, and checks it. This module only reads files. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { readOptionFile } from "../../common/special_files.ts";
import { isLoopback, parseHostPort } from "../../common/host_port.ts";
import { parseTokenFile } from "../../common/token_file.ts";
import { UsageError } from "../../common/usage_error.ts";
import { durationAlias } from "../../options/option_spec.ts";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { readIfExists } from "../certs/placed_files.ts";
import { checkConfig } from "./check_config.ts";
import type { InitOptions } from "./init.ts";
import { DEFAULT_CONFIG, inheritedConfig, withAddresses } from "./node_config.ts";
import {
  CERTIFICATE_FILES,
  type Config,
  CONFIG_FILE,
  filesOf,
  isCertificateFor,
  KEYS_FILE,
  readJsonObject,
} from "./node_directory.ts";

export const CLIENT_FILE = "client.json";
export const NODES_FILE = "nodes.json";
export const NODES_VERSION = 1;

/** Each node's advertised addresses by its name. A removed node is null, so that its name is never reused. */
type Nodes = Record<string, { readonly raft: string; readonly http: string } | null>;

export interface PlannedNode {
  readonly name: string;
  readonly host: string;
  readonly directory: string;
  readonly config: Config;
  /** The files to create unless they exist, other than the certificate and the configuration. */
  readonly files: Map<string, string>;
}

export interface InitPlan {
  /** The content of the token file. */
  readonly token: string;
  readonly nodes: Nodes;
  /** Omits a node whose directory was moved away, unless its host was named. */
  readonly planned: readonly PlannedNode[];
  readonly lacksBucketKeys: boolean;
}

export async function planInit(options: InitOptions): Promise<InitPlan> {
  const nodes = readNodes(options.directory);
  const hosts = nameHosts(nodes, options.hosts);
  if (Object.keys(nodes).length === 0 && (options.config.role ?? "voter") !== "voter") {
    throw new UsageError(
      "Cannot use --role: the initial nodes must be voters; add other nodes in a later run",
    );
  }
  const token = adminToken(options);
  const planned = planNodes(options, hosts, nodes);
  for (const { name, config } of planned) {
    const advertised = (port: string): string => String(config[`advertise-${port}`] ?? config[port]);
    nodes[name] = { raft: advertised("raft"), http: advertised("http") };
  }
  const addresses = Object.values(nodes).flatMap((node) => node?.raft ?? []);
  const keys = readIfExists(join(options.directory, KEYS_FILE));
  let lacksBucketKeys = false;
  for (const node of planned) {
    const { config, files, directory } = node;
    // A node that has peers must never bootstrap alone, or it creates a second cluster after losing its disk.
    config.bootstrap = addresses.length === 1 ? true : undefined;
    config.join = addresses.length === 1 ? undefined : addresses;
    files.set("token", token);
    if (keys !== undefined) files.set(KEYS_FILE, keys);
    checkCertificate(node, options.directory);
    const read = (path: string): string =>
      files.get(path) ?? (path === "ca.pem" ? "" : readOptionFile(resolve(directory, path)));
    const service = await checkConfig(resolve(directory, CONFIG_FILE), config, read);
    const hasKeys = keys !== undefined || existsSync(join(directory, KEYS_FILE));
    lacksBucketKeys ||= service.hasBucket && !service.node.archiveInstanceRole && !hasKeys;
  }
  return { token, nodes, planned, lacksBucketKeys };
}

function readNodes(directory: string): Nodes {
  const path = join(directory, NODES_FILE);
  const record = readJsonObject(path);
  const isUsed = [CLIENT_FILE, `node-1/${CONFIG_FILE}`].some((name) => existsSync(join(directory, name)));
  if (record === undefined && !isUsed) return {};
  const missing = [NODES_FILE, "token", "ca.pem", "ca-key.pem"].find((name) =>
    !existsSync(join(directory, name))
  );
  if (missing !== undefined) {
    throw new UsageError(
      `Cannot update the cluster in ${directory}: ${missing} is missing; restore it, or use another directory for a new cluster`,
    );
  }
  const { version, nodes } = record!;
  const isValid = version === NODES_VERSION && nodes instanceof Object &&
    Object.entries(nodes).every(([name, node], at) =>
      name === `node-${at + 1}` &&
      (node === null || typeof node.raft === "string" && typeof node.http === "string")
    );
  if (isValid) return nodes as Nodes;
  throw new UsageError(
    `Cannot use ${path}: it must have version ${NODES_VERSION} and list every node from node-1 on, ` +
      "with its addresses, or with null if it was removed",
  );
}

/** Returns the host of every current and new node by the node's name. */
function nameHosts(nodes: Nodes, given: readonly string[]): Map<string, string> {
  const hosts = new Map<string, string>();
  for (const [name, node] of Object.entries(nodes)) {
    if (node !== null) hosts.set(name, parseHostPort(node.raft, NODES_FILE).host);
  }
  const known = [...hosts.values()];
  const added = given.filter((host) => !known.includes(host));
  added.forEach((host, at) => hosts.set(`node-${Object.keys(nodes).length + at + 1}`, host));
  if (hosts.size === 0) throw new UsageError("Missing option --host HOST; specify it once for each node");
  const local = hosts.values().find(isLoopback);
  const remote = hosts.values().find((host) => !isLoopback(host));
  if (local === undefined || remote === undefined) return hosts;
  throw new UsageError(
    `Cannot use the host ${local}: ${remote} cannot reach it; use the machine's network address`,
  );
}

function adminToken({ directory, token }: InitOptions): string {
  const path = join(directory, "token");
  const existing = readIfExists(path);
  if (existing === undefined) return `${token ?? randomBytes(32).toString("hex")}\n`;
  if (token === undefined || parseTokenFile(existing).includes(token)) return existing;
  throw differingSecret(path, "the token");
}

function planNodes(options: InitOptions, hosts: ReadonlyMap<string, string>, nodes: Nodes): PlannedNode[] {
  if (options.hosts.length === 0 && Object.keys(options.config).length > 0) {
    throw new UsageError("Missing option --host HOST; name each node whose options should change");
  }
  const found = [...hosts].map(([name, host]) => {
    const directory = join(options.directory, name);
    return { name, host, directory, config: readJsonObject(join(directory, CONFIG_FILE)) };
  });
  const model = found.find(({ config }) => config !== undefined);
  if (model === undefined && found.some(({ name, host }) => name in nodes && !options.hosts.includes(host))) {
    throw new UsageError(
      `Cannot find the cluster's options: ${options.directory} has no node's ${CONFIG_FILE}; ` +
        "restore a node's directory, or specify every host and option again",
    );
  }
  return found.flatMap(({ config: existing, ...node }): PlannedNode[] => {
    if (!options.hosts.includes(node.host)) {
      return existing === undefined ? [] : [{ ...node, config: existing, files: new Map() }];
    }
    for (const [name, text] of options.files) {
      const path = join(node.directory, name);
      if ((readIfExists(path) ?? text) !== text) throw differingSecret(path, `--${name}`);
    }
    if (existing !== undefined) {
      const config = override(existing, withAddresses(options.config, node.host));
      return [{ ...node, config, files: new Map(options.files) }];
    }
    const base = model === undefined ? DEFAULT_CONFIG : inheritedConfig(model.config!, model.host);
    const files = new Map([
      ...model === undefined ? [] : sharedFiles(model.directory, base),
      ...options.files,
    ]);
    return [{ ...node, config: withAddresses(override(base, options.config), node.host), files }];
  });
}

/** Merges two configurations. A key such as `slow-ms` also replaces its alias `slow`. */
function override(base: Config, changes: Config): Config {
  const aliases = SERVE_OPTIONS.filter(({ name }) => name in changes).map((spec) =>
    durationAlias(spec)?.name
  );
  return {
    ...Object.fromEntries(Object.entries(base).filter(([name]) => !aliases.includes(name))),
    ...changes,
  };
}

/** Reads the files that a new node copies from an existing one. */
function sharedFiles(directory: string, config: Config): [string, string][] {
  const names = [...filesOf(config).map((path) => join(path)), KEYS_FILE];
  return names.filter((name) => name === basename(name) && !CERTIFICATE_FILES.includes(name)).flatMap(
    (name) => {
      const text = readIfExists(join(directory, name));
      return text === undefined ? [] : [[name, text]];
    },
  );
}

/** Checks that an existing certificate, which may come from `walraft certs`, can be kept. */
function checkCertificate({ name, host, directory }: PlannedNode, parent: string): void {
  const text = readIfExists(join(directory, "cert.pem"));
  if (text === undefined) return;
  const coversHost = isCertificateFor(text, host);
  const missing = CERTIFICATE_FILES.find((file) => !existsSync(join(directory, file)));
  if (coversHost && missing === undefined) return;
  throw new UsageError(
    `Cannot use the certificate in ${directory}: ${
      coversHost ? `${missing} is missing` : `it is not valid for ${host}`
    }; ` +
      `to replace it, run walraft certs ${shellQuote(parent)} ${name} --host ${host}`,
  );
}

function differingSecret(path: string, what: string): UsageError {
  return new UsageError(
    `Cannot use ${what}: it differs from ${path}, and init never replaces a secret; omit the option, or edit that file`,
  );
}
