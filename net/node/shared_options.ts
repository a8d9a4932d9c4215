/** Describes the options that must be equal in all clusters of a fleet, because they decide who has access. */
import { readOptionFile } from "../common/special_files.ts";
import type { SignedTokens } from "../server/access/signed_tokens.ts";
import { sha256 } from "../server/access/tokens.ts";
import type { ServeOptions } from "../server/serve_options.ts";

/** Returns a digest for each option that is set. The admin token contributes only its presence. */
export function sharedOptions(
  { token, tokenFile, provider }: Pick<ServeOptions, "token" | "tokenFile" | "provider">,
  signed: SignedTokens | undefined,
): Record<string, string> {
  const { keys, rules = [] } = provider ?? {};
  const values: Record<string, unknown> = {
    "--token-file": tokenFile !== undefined || Boolean(token) || undefined,
    "--jwt-key-file": asSet(signed?.keys.map((key) => key.export({ format: "jwk" }).x)),
    "--jwks-url": keys instanceof URL ? keys.href : undefined,
    "--jwks-file": typeof keys === "string" ? readOptionFile(keys).replace(/\s/g, "") : undefined,
    "--jwks-issuer": provider?.issuer,
    "--jwks-audience": asSet(provider?.audiences),
    "--jwks-audience-claim": provider?.audienceClaim,
    "--jwks-reject-bound": provider?.rejectsBoundTokens,
    "--jwks-grant, --jwks-database or --jwks-call": asSet(
      rules.map(({ template: _, modules, ...rule }) => ({ ...rule, modules: asSet(modules) })),
    ),
    "--jwks-template": asSet(
      rules.flatMap(({ template }) => template ? [[template.prefix, template.suffix, template.from]] : []),
    ),
  };
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given.map(([name, value]) => [name, sha256(JSON.stringify(value)).toHex()]));
}

/** Returns a form that does not depend on the order of the values, or undefined if there are none. */
function asSet(values: readonly unknown[] = []): string[] | undefined {
  return values.length === 0 ? undefined : [...new Set(values.map((value) => JSON.stringify(value)))].sort();
}
