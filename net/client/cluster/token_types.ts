import type { Json } from "../calls/attempt.ts";

/** What a token allows in a database. `write` includes `read` and `call`, and `schema` includes `write`. */
export interface Grant {
  /** A name, or a pattern in which `*` stands for any text. */
  readonly database: string;
  /** `schema` also creates, drops and replaces the database. `call` runs procedures, and does nothing else. */
  readonly right: "call" | "read" | "write" | "schema";
  /** With `call`: the modules whose procedures it may run. Left out: all of those that were deployed. */
  readonly modules?: readonly string[] | undefined;
}

export interface NewToken {
  /** Default `client`, which needs grants. `monitor` sees the state of the cluster and no data. */
  readonly role?: "client" | "monitor" | "admin";
  readonly grants?: readonly Grant[];
  /** Default: it stays valid until it is revoked. */
  readonly lifetimeMs?: number | undefined;
  /** For people: who has it. */
  readonly note?: string;
}

/** The token of this client. */
export interface Me {
  /** False: whoever reaches the nodes may do everything. */
  readonly needsToken: boolean;
  /** Undefined for the first admin, and for signed tokens, which no node keeps. */
  readonly tokenId: string | undefined;
  readonly role: "client" | "monitor" | "admin";
  /** Of a client: what it may do in which databases. The other roles have none. */
  readonly grants: readonly Grant[];
  /** Undefined: it stays valid. */
  readonly expires: Date | undefined;
}

export interface TokenInfo {
  readonly id: string;
  readonly role: "client" | "monitor" | "admin";
  readonly grants: readonly Grant[];
  readonly note: string;
  readonly created: Date;
  /** Undefined: it stays valid until it is revoked. */
  readonly expires: Date | undefined;
}

type TokenJson = Omit<TokenInfo, "created" | "expires"> & {
  readonly created: string;
  readonly expires: string | null;
};

export function toNewTokenBody({ role, grants, lifetimeMs, note }: NewToken): object {
  return {
    role,
    grants,
    lifetime_ms: typeof lifetimeMs === "number" ? Math.round(lifetimeMs) : lifetimeMs,
    note,
  };
}

export function toTokenInfos({ tokens }: Json): TokenInfo[] {
  return (tokens as TokenJson[]).map(({ created, expires, ...rest }) => ({
    ...rest,
    created: new Date(created),
    expires: toDate(expires),
  }));
}

export function toMe({ needs_token, token_id, role, grants, expires }: Json): Me {
  return {
    needsToken: needs_token !== false,
    tokenId: (token_id as string | null) ?? undefined,
    role: role as Me["role"],
    grants: grants as readonly Grant[],
    expires: toDate(expires as string | null),
  };
}

function toDate(text: string | null): Date | undefined {
  return text === null ? undefined : new Date(text);
}
