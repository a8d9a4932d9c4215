/** Renamed options. The old names still work, and a warning gives the new name. */
import type { StartWarning } from "../server/serve_options.ts";
import { formatHostPort, isLoopback, parseHostPort } from "../common/host_port.ts";
import type { OptionSpec, ResolvedOption } from "./option_spec.ts";

const HIDDEN = { isHidden: true, help: "" } as const;

export const OLD_SERVE_OPTIONS = [
  { kind: "text", name: "wire", value: "HOST:PORT", ...HIDDEN },
  { kind: "text", name: "advertise-wire", value: "HOST:PORT", ...HIDDEN },
  { kind: "boolean", name: "wire-insecure", default: false, ...HIDDEN },
] as const satisfies readonly OptionSpec[];

export const OLD_CLUSTER_OPTIONS = [
  { kind: "integer", name: "wire-port", value: "PORT", min: 1, max: 65_535, ...HIDDEN },
] as const satisfies readonly OptionSpec[];

interface PresentOptions {
  readonly options: ReadonlyMap<string, ResolvedOption>;
  readonly warnings: readonly StartWarning[];
}

/**
 * Translates renamed options to their current names. If both names are given, the current one wins. Throws
 * UsageError.
 */
export function withPresentNames(given: ReadonlyMap<string, ResolvedOption>): PresentOptions {
  const wire = given.get("wire") ?? onLoopback(given.get("wire-port"));
  if (wire === undefined) return { options: given, warnings: [] };
  const { host, port } = parseHostPort(String(wire.value), wire.origin);
  const advertised = given.get("advertise-wire");
  const options = new Map(given);
  for (const { name } of [...OLD_SERVE_OPTIONS, ...OLD_CLUSTER_OPTIONS]) options.delete(name);
  const warnings: StartWarning[] = [];
  const rename = (old: ResolvedOption, name: string, value: string): void => {
    warnings.push({ event: "option_renamed", facts: { option: old.origin, use: `--${name} ${value}` } });
    const present = options.get(name);
    const values = (present?.value ?? []) as readonly string[];
    const [protocol] = value.split("=");
    if (values.some((each) => each.split("=")[0] === protocol)) return;
    options.set(name, { ...(present ?? old), value: [...values, value] });
  };
  rename(wire, "listen", `dqlite=${formatHostPort({ host, port })}`);
  if (advertised !== undefined) rename(advertised, "advertise", `dqlite=${advertised.value}`);
  const insecure = given.get("wire-insecure");
  // The old `--wire` option allowed all local programs to connect, even if a token was set. Preserve that
  // behavior unless the configuration uses certificates. Such a configuration was written for a newer
  // version.
  if (!given.has("tls-cert") && (insecure?.value === true || isLoopback(host) && hasToken(given))) {
    rename(insecure?.value === true ? insecure : wire, "insecure", "dqlite");
  }
  return { options, warnings };
}

function hasToken(options: ReadonlyMap<string, ResolvedOption>): boolean {
  return options.has("token") || options.has("token-file");
}

function onLoopback(port: ResolvedOption | undefined): ResolvedOption | undefined {
  return port === undefined ? undefined : { ...port, value: `127.0.0.1:${port.value}` };
}
