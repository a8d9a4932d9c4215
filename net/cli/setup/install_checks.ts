/** Finds the reasons why an installed node would not start, or would start without its data. */
import type { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { messageOf } from "../../../core/base/thrown.ts";
import { NODE_IDENTITY_PATH } from "../../../core/log/node_identity.ts";
import { readAwsSettings } from "../../common/object_stores/s3/aws_settings.ts";
import { parseAll } from "../../common/tcp/certificate_expiry.ts";
import { listen } from "../../common/tcp/listen.ts";
import type { ServeOptions } from "../../server/serve_options.ts";
import { readIfExists } from "../certs/placed_files.ts";
import { optionsOf } from "./existing_unit.ts";
import type { InstalledNode } from "./installed_node.ts";
import { type Machine, NOT_FOUND } from "./machine.ts";
import { CONFIG_FILE, KEYS_FILE, LOCAL_DATA, readJsonObject, serveCommand } from "./node_directory.ts";

/** Matches a line whose value systemd reads as written. It removes backslashes, and keeps trailing comments. */
const ASSIGNMENT = /^[ \t]*(\w+)[ \t]*=[ \t]*(?:'([^']*)'|"([^"\\]*)"|([^\s"'\\]*))[ \t]*$/;

export async function systemProblems(machine: Machine, source: string): Promise<string[]> {
  const instead = `run the node with: ${serveCommand(source)}`;
  if (!existsSync(`${machine.root}/run/systemd/system`)) {
    return [`This machine does not run systemd; ${instead}`];
  }
  if ((await machine.run("id", "-u")).text !== "0") return [`Installing needs root; use sudo, or ${instead}`];
  const problems: string[] = [];
  // The executable unpacks itself with the last two.
  for (const program of ["getent", "useradd", "runuser", "tar", "gzip"]) {
    const { code } = await machine.run(program, "--help");
    if (code === NOT_FOUND) problems.push(`The program ${program} is missing; install it`);
  }
  return problems;
}

/** Whether a directory belongs to a node that has joined a cluster, or has agreed to bootstrap one. */
export function hasData(directory: string | undefined): boolean {
  if (directory === undefined) return false;
  try {
    // `readNodeIdentity` would delete a temporary file that a running node is writing.
    const identity = readJsonObject(join(directory, NODE_IDENTITY_PATH));
    return identity !== undefined && (identity.state !== "joining" || identity.first !== undefined);
  } catch {
    return existsSync(join(directory, NODE_IDENTITY_PATH));
  }
}

/** @param unit the installed unit, which may have been set up by hand */
export function dataProblems(node: InstalledNode, unit: string): string[] {
  const { source, configDirectory, service: { node: { dataDirectory } } } = node;
  const installed = { ...readJsonObject(join(configDirectory, CONFIG_FILE)), ...optionsOf(unit) };
  const previous = (option: string): string | undefined => installed[option]?.toString();
  // The next step for most users is to delete the source directory.
  const local = join(source, LOCAL_DATA);
  const abandoned = [local, ...hasData(dataDirectory) ? [] : [previous("data")]].find(hasData);
  if (abandoned !== undefined && resolve(abandoned) !== resolve(dataDirectory)) {
    return [
      `${abandoned} holds a node's data, but the service would use ${dataDirectory}; stop that node, and move its data`,
    ];
  }
  return hasData(dataDirectory) ? identityProblems(node, previous("raft-tls") ?? configDirectory) : [];
}

/** Checks that the installed credentials belong to the same node of the same cluster. */
function identityProblems(node: InstalledNode, tlsDirectory: string): string[] {
  const { source, files, certificateName, service: { node: { dataDirectory, raftTls } } } = node;
  const installed = (name: string): X509Certificate[] =>
    parseAll(readIfExists(join(tlsDirectory, name)) ?? "");
  const owner = installed("cert.pem")[0]?.toLegacyObject().subject?.CN;
  if (owner === undefined) return [];
  if (owner !== certificateName || raftTls?.authority === undefined) {
    return [
      `${dataDirectory} holds the data of ${owner}, but ${source} is for another node; ` +
      `install ${owner} here, or stop it and move its data away`,
    ];
  }
  // Every cluster has the same node names. Each step of a CA rotation keeps one CA.
  const next = parseAll(files.get(raftTls.authority) ?? readIfExists(raftTls.authority) ?? "");
  const current = installed("ca.pem");
  if (current.length === 0 || current.some(({ raw }) => next.some((each) => each.raw.equals(raw)))) return [];
  return [
    `${dataDirectory} holds a node's data, but ${source} has a different CA, so it may be for another cluster; ` +
    "install this cluster's directory, or to rotate the CA, put both CAs in its ca.pem",
  ];
}

export function portProblems({ http, raft, listeners }: ServeOptions): string[] {
  const addresses = [
    ["http", http],
    ["raft", raft],
    ...listeners.map((each) => ["listen", each] as const),
  ] as const;
  return addresses.flatMap(([option, { host, port }]) => {
    try {
      listen(host, port, `"${option}" in ${CONFIG_FILE}`).close();
      return [];
    } catch (error) {
      return [messageOf(error)];
    }
  });
}

/** Checks that the service will find credentials for its bucket. The store is not contacted. */
export function bucketProblems(
  { source, configDirectory, files, service }: InstalledNode,
  home: string,
): string[] {
  if (!service.hasBucket) return [];
  const path = join(configDirectory, KEYS_FILE);
  const variables = new Map([["HOME", home]]);
  const origin = files.has(path) || !existsSync(path) ? join(source, KEYS_FILE) : path;
  for (const [at, line] of (files.get(path) ?? readIfExists(path) ?? "").split(/\r\n?|\n/).entries()) {
    if (/^\s*([#;]|$)/.test(line)) continue;
    if (/^\s*export\s/.test(line)) {
      return [`systemd ignores the "export" lines in ${KEYS_FILE}; write NAME=VALUE`];
    }
    const [, name, singleQuoted, doubleQuoted, bare] = ASSIGNMENT.exec(line) ?? [];
    // The message omits the line, which may contain a secret.
    const failure = `Cannot use line ${at + 1} of ${origin}`;
    if (name === undefined) {
      return [
        `${failure}: systemd may ignore or misread it; write NAME='VALUE', and put comments on separate lines`,
      ];
    }
    if (name.startsWith("aws_")) return [`${failure}: names are case-sensitive; write ${name.toUpperCase()}`];
    variables.set(name, singleQuoted ?? doubleQuoted ?? bare ?? "");
  }
  try {
    const allowsInstanceRole = service.node.archiveInstanceRole;
    readAwsSettings({ variable: (name) => variables.get(name), readFile: readIfExists, allowsInstanceRole });
    return [];
  } catch (error) {
    return [`Cannot use the bucket with the variables in ${origin}: ${messageOf(error)}`];
  }
}
