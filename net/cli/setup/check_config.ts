import { formatHostPort } from "../../common/host_port.ts";
import { UsageError } from "../../common/usage_error.ts";
import { loadProtocols } from "../../node/protocol_servers.ts";
import { parseCommandLine, type ParsedCommand } from "../arguments.ts";
import type { ServiceOptions } from "../deployment/service.ts";
import type { Config } from "./node_directory.ts";

/**
 * Parses a configuration that is not written yet, as `walraft service --config PATH` would. Environment variables
 * are ignored, because the node will not have them. Throws UsageError.
 */
export async function checkConfig(
  path: string,
  config: Config,
  readFile: (path: string) => string,
): Promise<ServiceOptions> {
  const read = (file: string): string => file === path ? JSON.stringify(config) : readFile(file);
  const parsed = parseCommandLine(["service", `--config=${path}`], {}, read, "") as ParsedCommand;
  const service = parsed.options as ServiceOptions;
  const { http, raft, listeners } = service.node;
  await loadProtocols(listeners);
  const addresses = [http, raft, ...listeners].map(formatHostPort);
  const repeated = addresses.find((address, at) => addresses.indexOf(address) !== at);
  if (repeated === undefined) return service;
  throw new UsageError(
    `Cannot listen on ${repeated} twice; give --http, --raft and --listen different ports`,
  );
}
