import { LIMITS } from "../../../../core/base/limits.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { CreateTokenRequestBody } from "../../api/schemas.ts";
import { ADMIN } from "../../../common/principal.ts";
import { bearerToken } from "../auth.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `GET /v1/me` */
export function me(exchange: Exchange): HttpResponse {
  const { id, role, grants, expiresMs } = exchange.principal;
  return exchange.respond(
    200,
    {
      needs_token: !exchange.deps.access.isOpen,
      token_id: id === undefined || id === ADMIN.id ? null : id,
      role,
      grants: grants.map(({ template: _, ...shown }) => shown),
      expires: toExpires(expiresMs),
    } satisfies ResponseBody<"Me">,
  );
}

/** `POST /v1/tokens` */
export async function createToken(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("create a token");
  await exchange.deps.access.confirmCurrent(exchange.principal);
  const { role, grants, note, lifetime_ms: lifetimeMs } = await exchange.body(CreateTokenRequestBody);
  await exchange.requireClusterScope("create a token");
  const expiresMs = lifetimeMs === undefined ? undefined : exchange.deps.clock.wallMs() + lifetimeMs;
  const { tokens, keys } = exchange.deps.access;
  const tokenRequest = { role, grants, note, expiresMs };
  const request = ["create_token", exchange.principal.id, role, grants, note, lifetimeMs];
  const keyed = exchange.keyed(request, LIMITS.requestMsDefault);
  const secret = `${bearerToken(exchange.request) ?? ""} ${exchange.adminKey}`;
  const { id, token } =
    await (keyed === undefined
      ? tokens.create(tokenRequest)
      : tokens.createOnce(tokenRequest, keys, keyed, secret));
  return exchange.respond(201, { id, token } satisfies ResponseBody<"CreateTokenAnswer">);
}

/** `GET /v1/tokens` */
export async function listTokens(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("list tokens");
  await exchange.deps.access.confirmCurrent(exchange.principal);
  await exchange.requireClusterScope("list the tokens");
  const tokens = await exchange.deps.access.tokens.list();
  const body = tokens.map(({ createdMs, expiresMs, grants, ...rest }) => ({
    ...rest,
    grants: [...grants],
    created: toIsoTime(createdMs),
    expires: toExpires(expiresMs),
  }));
  return exchange.respond(200, { tokens: body } satisfies ResponseBody<"TokenList">);
}

/** `DELETE /v1/tokens/{token}` */
export async function revokeToken(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("revoke a token");
  await exchange.deps.access.confirmCurrent(exchange.principal);
  const id = exchange.token;
  await exchange.requireClusterScope("revoke a token");
  await exchange.once(["revoke_token", id], LIMITS.requestMsDefault, async () => {
    await exchange.deps.access.tokens.revoke(id);
    return { id };
  });
  // A cluster that joined meanwhile may have copied the token first.
  await exchange.requireClusterScope("revoke a token", "stale");
  return exchange.respond(200, { id } satisfies ResponseBody<"TokenId">);
}

function toExpires(wallMs: number | undefined): string | null {
  return wallMs === undefined ? null : toIsoTime(wallMs);
}

function toIsoTime(wallMs: number): string {
  return new Date(wallMs).toISOString();
}
