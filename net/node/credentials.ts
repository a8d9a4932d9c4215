/** Loads a node's admin token, JWT keys and TLS certificates. */
import { messageOf } from "../../core/base/thrown.ts";
import type { ConsoleEvents } from "../../core/host/console_events.ts";
import type { SystemClock } from "../../core/host/system_clock.ts";
import { readOptionFile } from "../common/special_files.ts";
import type { ServeOptions } from "../server/serve_options.ts";
import { UsageError } from "../common/usage_error.ts";
import type { AccessDeps } from "../server/access/access.ts";
import { AdminTokenFile } from "../server/access/admin_tokens.ts";
import type { SignedTokens } from "../server/access/signed_tokens.ts";
import type { MemberTls } from "../peer/member_tls.ts";
import type { TlsFiles } from "../common/tcp/credentials.ts";
import type { PortTls } from "../common/tcp/tls_connection.ts";

export function adminToken(
  { token, tokenFile }: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): string | AdminTokenFile | undefined {
  return tokenFile === undefined ? token : new AdminTokenFile(tokenFile, clock, events);
}

/** Loads the JWT library only if `--jwt-key-file` or an identity provider is set. */
export async function tokenVerifiers(
  options: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<Pick<AccessDeps, "signed" | "provider">> {
  const signed = await signedTokens(options, clock);
  if (options.provider === undefined) return { signed };
  const { openProvider } = await import("../server/access/provider/open_provider.ts");
  return { signed, provider: await openProvider(options.provider, clock, events) };
}

async function signedTokens(
  { jwtKeyFile }: ServeOptions,
  clock: SystemClock,
): Promise<SignedTokens | undefined> {
  if (jwtKeyFile === undefined) return undefined;
  const { readKeys, SignedTokens } = await import("../server/access/signed_tokens.ts");
  try {
    return new SignedTokens(readKeys(readOptionFile(jwtKeyFile)), clock);
  } catch (cause) {
    const reason = messageOf(cause);
    throw new UsageError(`Cannot use ${jwtKeyFile} for --jwt-key-file: ${reason}`, { cause });
  }
}

/**
 * @returns a function that returns a protocol's TLS settings. If TLS is not configured, that function returns
 * undefined.
 */
export async function openTls(
  { tls: files, insecure }: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<(protocol: string) => PortTls | undefined> {
  if (files === undefined) return () => undefined;
  const { ServerTls } = await import("../common/tcp/server_tls.ts");
  const server = new ServerTls({ files, clock, events });
  return (protocol) => ({ server, allowsClear: insecure.includes(protocol) });
}

export async function openMemberTls(
  files: TlsFiles | undefined,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<MemberTls | undefined> {
  if (files === undefined) return undefined;
  const { MemberTls } = await import("../peer/member_tls.ts");
  const origin = "--raft-tls";
  const origins = { certificate: origin, key: origin, authority: origin };
  return new MemberTls({ files, origins, clock, events });
}
