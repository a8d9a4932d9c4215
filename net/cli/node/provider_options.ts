/** Options for accepting tokens from an identity provider. */
import { BUILT_IN_PERMISSIONS } from "../../../core/base/call_statement.ts";
import { DATABASE_NAME_PATTERN } from "../../../core/base/limits.ts";
import { isLoopback } from "../../common/host_port.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { DatabaseTemplate, ProviderOptions } from "../../common/identity_provider.ts";
import type { OptionReader } from "../options/option_reader.ts";
import type { OptionSpec } from "../options/option_spec.ts";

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
    kind: "text",
    name: "jwks-database",
    value: "NAME",
    help: "database in which end users may call procedures; may contain one claim, as in team-{org_id}",
  },
  {
    kind: "list",
    name: "jwks-call",
    value: "MODULE",
    help: "module that end users may call; without it, their tokens grant nothing; repeatable",
  },
] as const satisfies readonly OptionSpec[];

/** Matches the profile claims of OpenID Connect, and the metadata that providers commonly let users edit. */
const EDITABLE_CLAIM =
  /^((user|unsafe)_metadata(\..*)?|((given|family|middle)_|nick|preferred_user)?name|email|phone_number|profile|picture|website|gender|birthdate|zoneinfo|locale|address\..*)$/;

/** @param hasToken whether authentication is on */
export function readProvider(reader: OptionReader, hasToken: boolean): ProviderOptions | undefined {
  const values = reader.valuesOf(PROVIDER);
  const { jwksUrl, jwksFile, jwksIssuer: issuer, jwksAudience: audiences, jwksDatabase, jwksCall } = values;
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
  if ((jwksDatabase === undefined) !== (jwksCall.length === 0)) {
    throw new UsageError("Cannot use only one of --jwks-database and --jwks-call: specify both, or neither");
  }
  return {
    keys,
    issuer,
    audiences,
    audienceClaim: values.jwksAudienceClaim,
    database: jwksDatabase === undefined
      ? undefined
      : readTemplate(jwksDatabase, reader.origin("jwks-database")),
    modules: jwksCall.map((name) => checkModule(name, reader.origin("jwks-call"))),
  };
}

function readUrl(text: string, origin: string): URL {
  const url = URL.parse(text);
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isLoopback(url.hostname))) return url;
  throw new UsageError(
    `Cannot use ${text} for ${origin}: it must be an https:// URL, or an http:// URL on this machine`,
  );
}

function readTemplate(text: string, origin: string): DatabaseTemplate {
  const [, prefix = text, claim, suffix = ""] = /^([^{}]*)\{([^{}]+)\}([^{}]*)$/.exec(text) ?? [];
  if (!DATABASE_NAME_PATTERN.test(claim === undefined ? text : `${prefix}a${suffix}`)) {
    throw new UsageError(
      `Cannot use "${text}" for ${origin}: it must be a database name with at most one claim, such as team-{org_id}`,
    );
  }
  if (claim === undefined || !EDITABLE_CLAIM.test(claim)) return { prefix, claim, suffix };
  throw new UsageError(
    `Cannot use the claim "${claim}" in ${origin}: users can often edit it, which would let them choose any ` +
      "database; use a claim that only the provider or an administrator sets, such as an organization ID",
  );
}

function checkModule(name: string, origin: string): string {
  if (/^[A-Za-z_]\w*$/.test(name) && !BUILT_IN_PERMISSIONS.has(name)) return name;
  throw new UsageError(
    `Cannot use "${name}" for ${origin}: it must name one of your own modules, not a pattern or a built-in module`,
  );
}
