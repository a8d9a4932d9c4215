/** Options for accepting tokens from an identity provider. */
import { isLoopback } from "../../common/host_port.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { ProviderOptions } from "../../common/identity_provider.ts";
import type { OptionReader } from "../option_reader.ts";
import type { OptionSpec } from "../option_spec.ts";
import { GRANTS, readRules } from "./grant_options.ts";

export const PROVIDER = [
  {
    kind: "text",
    name: "jwks-url",
    value: "URL",
    help: "accept end users' tokens from the identity provider that publishes its JSON Web Key Set here",
  },
  {
    kind: "text",
    name: "jwks-file",
    value: "FILE",
    help: "like --jwks-url, but read the key set from a file",
  },
  {
    kind: "text",
    name: "jwks-issuer",
    value: "ISSUER",
    help: 'exact "iss" claim of the provider\'s tokens; required',
  },
  {
    kind: "list",
    name: "jwks-audience",
    value: "AUDIENCE",
    help: "accept the provider's tokens for this audience; required; repeatable",
  },
  {
    kind: "text",
    name: "jwks-audience-claim",
    value: "CLAIM",
    default: "aud",
    choices: ["aud", "azp", "client_id"],
    help: "claim that holds the audience",
  },
  {
    kind: "boolean",
    name: "jwks-reject-bound",
    default: true,
    help: "reject tokens that are bound to a key (DPoP or mutual TLS), which nodes cannot verify",
  },
  ...GRANTS,
] as const satisfies readonly OptionSpec[];

/** @param hasToken whether authentication is on */
export function readProvider(reader: OptionReader, hasToken: boolean): ProviderOptions | undefined {
  const values = reader.valuesOf(PROVIDER);
  const { jwksUrl, jwksFile, jwksIssuer: issuer, jwksAudience: audiences } = values;
  const origin = reader.origin(jwksUrl === undefined ? "jwks-file" : "jwks-url");
  if (jwksUrl !== undefined && jwksFile !== undefined) {
    throw new UsageError(`Cannot use ${origin} with ${reader.origin("jwks-file")}: specify only one of them`);
  }
  const keys = jwksUrl === undefined ? jwksFile : readUrl(jwksUrl, origin);
  if (keys === undefined) {
    const stray = reader.given.find(({ spec }) => spec.name.startsWith("jwks-"));
    if (stray === undefined) return undefined;
    throw new UsageError(
      `Cannot use ${stray.origin} without the provider's keys: specify --jwks-url or --jwks-file`,
    );
  }
  if (issuer === undefined || audiences.length === 0) {
    throw new UsageError(
      `Cannot use ${origin} without --jwks-issuer and --jwks-audience: tokens for other applications would be ` +
        'accepted; specify the "iss" and "aud" claims of your application\'s tokens',
    );
  }
  if (!hasToken) {
    throw new UsageError(
      `Cannot use ${origin} without an admin token: every client would have full access; specify --token-file`,
    );
  }
  return {
    keys,
    issuer,
    audiences,
    audienceClaim: values.jwksAudienceClaim,
    ...values.jwksRejectBound && { rejectsBoundTokens: true },
    rules: readRules(reader),
    ignoredDatabases: reader.overridden("jwks-database"),
  };
}

function readUrl(text: string, origin: string): URL {
  const url = URL.parse(text);
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isLoopback(url.hostname))) return url;
  throw new UsageError(
    `Cannot use ${text} for ${origin}: it must be an https:// URL, or an http:// URL on this machine`,
  );
}
