/** Builds both ends of the relay from a node's options. It is loaded only with `--fleet`. */
import type { Clock, EventSink } from "../../core/base/ports.ts";
import type { Locator } from "../../core/group/fleet/locator.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { isLoopback } from "../common/host_port.ts";
import type { PortTls } from "../common/tcp/tls_connection.ts";
import type { Access } from "../server/access/access.ts";
import type { HttpExtension } from "../server/http/http_message.ts";
import type { HttpMetrics } from "../server/http/metrics.ts";
import { dialCluster } from "../server/relay/dial_cluster.ts";
import { Relay } from "../server/relay/relay.ts";
import { RelayServer } from "../server/relay/relay_server.ts";
import type { OpenPorts } from "../server/relay/relayed_callers.ts";
import type { ServeOptions } from "../server/serve_options.ts";
import type { ClientMemory } from "../server/sessions/client_memory.ts";
import type { Drain } from "../server/waits/drain.ts";

export interface FleetRelayDeps {
  readonly node: NodeService;
  /** Receives the means to ask other clusters for a database. */
  readonly locator: Pick<Locator, "probes">;
  readonly access: Access;
  readonly metrics: Pick<HttpMetrics, "relayedCalls">;
  readonly memory: ClientMemory;
  /** Lets relayed transactions finish before the node stops. */
  readonly drain: Drain;
  readonly tls: PortTls | undefined;
  readonly clock: Clock;
  readonly events: EventSink;
}

export interface FleetRelay {
  readonly extensions: readonly HttpExtension[];
  close(): void;
}

export function openRelay(options: ServeOptions, deps: FleetRelayDeps): FleetRelay {
  const { access, clock, tls } = deps;
  const openPorts = openPortsOf(options, access.isOpen);
  const authorityFile = options.fleetCa ?? options.tls?.authority;
  const dialDeps = { clock, authorityFile, tokens: () => access.adminTokens };
  const relay = new Relay({ ...deps, openPorts, dial: (url, id) => dialCluster(url, id, dialDeps) });
  access.useRelay(relay);
  deps.locator.probes = relay.clusters;
  deps.metrics.relayedCalls = () => relay.callCount;
  const certificateName = (chain: string): string | undefined => tls?.server.clientNameOf(chain);
  return {
    extensions: [new RelayServer({ ...deps, openPorts, certificateName })],
    close: () => relay.close(),
  };
}

export function openPortsOf(
  { http, listeners, tls, insecure }: Pick<ServeOptions, "http" | "listeners" | "tls" | "insecure">,
  hasNoToken: boolean,
): OpenPorts {
  const ports = new Map<string, "local" | "any">();
  for (const { protocol, host } of [{ ...http, protocol: "http" }, ...listeners]) {
    const isInsecure = insecure.includes(protocol);
    const isOpen = protocol === "dqlite" ? tls?.authority === undefined || isInsecure : hasNoToken;
    // With `--insecure http`, a loopback port also serves the clients of a proxy.
    if (isOpen) {
      ports.set(protocol, isLoopback(host) && !(protocol === "http" && isInsecure) ? "local" : "any");
    }
  }
  return ports;
}
