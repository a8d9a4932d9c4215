/** Describes this node to its cluster. */
import type { MemberChange, NewMember } from "../../core/service/cluster.ts";
import { DenoDisk } from "../../core/host/deno_disk.ts";
import { readNodeIdentity } from "../../core/log/node_identity.ts";
import { advertisedAddresses, isOwnAddress } from "../server/advertised_addresses.ts";
import type { ProtocolListener, ServeOptions } from "../server/serve_options.ts";
import type { MemberTls } from "../peer/member_tls.ts";
import type { ProtocolServer } from "./protocol_servers.ts";

/** Returns the addresses and settings with which this node joins its cluster. */
export function ownMember(
  options: ServeOptions,
  protocols: readonly (ProtocolListener & { readonly Server: ProtocolServer })[],
  tls: MemberTls | undefined,
): NewMember {
  return {
    ...announce(options),
    ...Object.fromEntries(protocols.map(({ Server, advertised }) => [Server.addressName, advertised])),
    ...wantedOf(options),
    ...(tls === undefined ? {} : { certificateName: tls.name }),
  };
}

function wantedOf(
  { nodeName, role, weight, failureDomain }: ServeOptions,
): MemberChange & Pick<NewMember, "nameAddress"> {
  return {
    ...(nodeName === undefined ? {} : { nameAddress: nodeName }),
    ...(role === undefined ? {} : { role }),
    ...(weight === undefined ? {} : { weight }),
    ...(failureDomain === undefined ? {} : { failureDomain }),
  };
}

function announce(options: ServeOptions): ReturnType<typeof advertisedAddresses> {
  const last = readNodeIdentity(new DenoDisk(options.dataDirectory))?.raftAddress;
  return advertisedAddresses(options, isOwnHost, last);
}

/**
 * Tests whether a host is local by binding to it. With `ip_nonlocal_bind`, binding succeeds for nonlocal
 * addresses too, so the network interfaces are also checked.
 */
export function isOwnHost(hostname: string): boolean {
  try {
    const listener = Deno.listen({ hostname, port: 0 });
    const address = listener.addr.hostname;
    listener.close();
    const mayAsk = Deno.permissions.querySync({ name: "sys", kind: "networkInterfaces" }).state === "granted";
    return !mayAsk || isOwnAddress(address, Deno.networkInterfaces());
  } catch {
    return false;
  }
}
