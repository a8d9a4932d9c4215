import type { Clock, EventSink } from "../../../../core/base/ports.ts";
import { UsageError } from "../../../common/usage_error.ts";
import { looksEditable, type ProviderOptions } from "../../../common/identity_provider.ts";
import { COGNITO_GROUPS } from "./claim_values.ts";
import { keySource } from "./key_source.ts";
import { ProviderKeys } from "./provider_keys.ts";
import { ProviderTokens } from "./provider_tokens.ts";

const COGNITO_ADVICE =
  "Amazon Cognito lets users write custom attributes by default, and so choose any database; " +
  "make this attribute read-only in every app client";
const EDITABLE_ADVICE = "users who can edit this claim can choose any database; " +
  "use a claim that only the provider or an administrator sets";
const GROUPS_ADVICE =
  "Amazon Cognito puts all users of a SAML or OIDC provider into one group, which gets a " +
  "database too; select only your own groups, as in team-{cognito:groups|prefix:team-}";
const REPEATED_ADVICE = "only the last --jwks-database applies; use --jwks-grant for several databases";

/**
 * Starts loading a provider's keys. A node must start while the provider is down, so it waits only for a file.
 * @throws UsageError if the file is unusable
 */
export async function openProvider(
  options: ProviderOptions,
  clock: Clock,
  events: EventSink,
): Promise<ProviderTokens> {
  for (const { claim = "", filter } of options.rules) {
    if (claim.startsWith("custom:")) events.event("jwks_claim_editable", { claim, advice: COGNITO_ADVICE });
    else if (looksEditable(claim)) events.event("jwks_claim_editable", { claim, advice: EDITABLE_ADVICE });
    if (claim === COGNITO_GROUPS && !filter?.startsWith("prefix:")) {
      events.event("jwks_groups_unfiltered", { claim, advice: GROUPS_ADVICE });
    }
  }
  for (const ignored of options.ignoredDatabases ?? []) {
    events.event("jwks_database_repeated", { ignored, advice: REPEATED_ADVICE });
  }
  const keys = new ProviderKeys(keySource(options.keys, clock), clock, events);
  const loading = keys.reload();
  if (typeof options.keys === "string" && await loading === undefined) {
    throw new UsageError(`Cannot use ${options.keys} for --jwks-file: ${keys.failure}`);
  }
  return new ProviderTokens(options, keys, clock);
}
