/** Reads a node's directory, and describes the same node after its installation. */
import { existsSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { readOptionFile } from "../../common/special_files.ts";
import { ConsoleEvents } from "../../../core/host/console_events.ts";
import { SystemClock } from "../../../core/host/system_clock.ts";
import { parseHostPort } from "../../common/host_port.ts";
import { trialProblem } from "../../common/tcp/credentials.ts";
import { UsageError } from "../../common/usage_error.ts";
import { openMemberTls, openTls, tokenVerifiers } from "../../node/credentials.ts";
import type { ServeOptions } from "../../server/serve_options.ts";
import type { ServiceOptions } from "../deployment/service.ts";
import { checkConfig } from "./check_config.ts";
import {
  CONFIG_FILE,
  filesOf,
  isCertificateFor,
  jsonText,
  KEYS_FILE,
  LOCAL_DATA,
  readJsonObject,
  STORE_OPTIONS,
  withFilesIn,
} from "./node_directory.ts";

export interface InstalledNode {
  readonly source: string;
  readonly configDirectory: string;
  readonly service: ServiceOptions;
  /** The content of each file in `configDirectory`, by its path. */
  readonly files: ReadonlyMap<string, string>;
  /** The files that the configuration names by absolute paths. They stay where they are. */
  readonly externalFiles: readonly string[];
  readonly certificateName: string | undefined;
}

/** Throws if `serve` would reject the directory's configuration or credentials. */
export async function readInstalledNode(source: string, root: string): Promise<InstalledNode> {
  const config = readJsonObject(join(source, CONFIG_FILE));
  if (config === undefined) {
    throw new UsageError(
      `Cannot install ${source}: it has no ${CONFIG_FILE}; specify a node's directory from walraft init, such as node-1`,
    );
  }
  if (config.data === LOCAL_DATA) config.data = `${root}/var/lib/walraft`;
  for (const name of ["data", ...STORE_OPTIONS]) {
    const place = config[name];
    if (typeof place !== "string" || isAbsolute(place) || /^\w+:\//.test(place)) continue;
    throw new UsageError(
      `Cannot install a node whose "${name}" is "${place}"; use an absolute path in ${CONFIG_FILE}`,
    );
  }
  const { node } = await checkConfig(
    join(source, CONFIG_FILE),
    withFilesIn(source, config),
    readOptionFile,
  );
  const certificateName = await checkCredentials(node);
  checkCertificateHost(node);

  const configDirectory = `${root}/etc/walraft`;
  const named = [...new Set(filesOf(config)), ...existsSync(join(source, KEYS_FILE)) ? [KEYS_FILE] : []];
  const files = new Map<string, string>();
  for (const name of named.filter((name) => !isAbsolute(name))) {
    const path = resolve(configDirectory, name);
    if (!path.startsWith(`${configDirectory}/`)) {
      throw new UsageError(
        `Cannot install ${name}: it is outside ${source}; move it there, or use an absolute path`,
      );
    }
    // The copy is UTF-8 without a byte order mark, which systemd requires of its environment file.
    files.set(path, readOptionFile(join(source, name)));
  }
  const installed = withFilesIn(configDirectory, config);
  const configPath = join(configDirectory, CONFIG_FILE);
  files.set(configPath, jsonText(installed));
  const service = await checkConfig(
    configPath,
    installed,
    (path) => files.get(path) ?? readOptionFile(path),
  );
  return {
    source,
    configDirectory,
    service,
    files,
    externalFiles: named.filter(isAbsolute),
    certificateName,
  };
}

/** Loads the keys and certificates as a starting node does, and returns the node's certificate name. */
async function checkCredentials(
  { provider: _contactsNetwork, ...node }: ServeOptions,
): Promise<string | undefined> {
  const clock = new SystemClock();
  const events = new ConsoleEvents("error", "text");
  await tokenVerifiers(node, clock, events);
  await openTls(node, clock, events);
  const { raftTls } = node;
  if (raftTls === undefined) return undefined;
  const tls = (await openMemberTls(raftTls, clock, events))!;
  tls.close();
  const problem = await trialProblem({ files: { ...raftTls, peerAuthority: raftTls.authority } });
  if (problem !== undefined) throw problem;
  return tls.name;
}

/** A separate certificate for clients is not checked, because it may name only a load balancer. */
function checkCertificateHost({ tls, raftTls, advertiseHttp }: ServeOptions): void {
  if (tls === undefined || tls.certificate !== raftTls?.certificate || advertiseHttp === undefined) return;
  const { host } = parseHostPort(advertiseHttp, CONFIG_FILE);
  if (isCertificateFor(readOptionFile(tls.certificate), host)) return;
  throw new UsageError(
    `Cannot install ${tls.certificate}: it is not valid for ${host}, where clients reach the node; ` +
      `run walraft certs again, and add --host ${host}`,
  );
}
