import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import {
  AS_ROWS,
  isNothingSet,
  parseFields,
  SETTINGS_DATABASE,
  toRows,
  toSettingsError,
} from "../../../core/base/settings.ts";
import { CREATE_TOKENS, TOKEN_COLUMNS, type TokenRow } from "../../../core/base/tables/token_table.ts";
import type { Databases } from "../../../core/service/databases.ts";
import { type Fleet, otherClusters } from "../../../core/service/fleet.ts";
import type { KeyedRequest, RequestKeys } from "../../../core/service/request_keys.ts";
import { CREATE_REVOKED, IS_REVOKED, revokeToken } from "../../../core/base/tables/revoked_tokens.ts";
import type { ReadLevel, Sql, WriteResponse } from "../../../core/service/sql.ts";
import type { SqlParameters, Statement } from "../../../core/sql/values.ts";
import type { Grant, Principal, Role } from "../../common/principal.ts";

type TokenNode = Sql & Databases & Pick<Fleet, "fleetView">;

/** The properties of a new token. */
export interface TokenRequest {
  readonly role: Role;
  readonly grants: readonly Grant[];
  /** The wall-clock expiry time, or undefined if the token never expires. */
  readonly expiresMs: Milliseconds | undefined;
  /** A free-form note, such as who holds the token. */
  readonly note: string;
}

interface Token extends TokenRequest {
  readonly id: string;
  readonly createdMs: Milliseconds;
}

/** A token as stored in the cluster. */
export interface KeptToken extends Token {
  /** `SHA256(SHA256(token))`, the form that MySQL's challenge-response authentication needs. */
  readonly digest: Uint8Array;
}

type Row = TokenRow<Role>;

const ID = /^[0-9a-f]{12}$/;
/**
 * Matches the ID of a MySQL account, `NAME@HOST`. An account has a password that an admin chose, and works
 * only with the MySQL protocol.
 */
const ACCOUNT = /^[^]{1,32}@[^@]{1,255}$/;
/** Matches a token, which has the form `wr_ID_SECRET`. */
const FORM = /^wr_([0-9a-f]{12})_[A-Za-z0-9_-]{43}$/;
const ID_BYTES = 6;
const SECRET_BYTES = 32;
/** The size of the token cache. Each entry takes a few hundred bytes. */
const KNOWN_MAX = 10_000;

/**
 * The tokens that the cluster issues. A node caches each token on first use, and clears the cache when any
 * token changes.
 */
export class Tokens {
  readonly #node: TokenNode;
  readonly #clock: Clock;
  readonly #random: Random;
  /** The cached tokens by ID. An ID that maps to undefined is known not to exist. */
  readonly #known = new Map<string, KeptToken | undefined>();
  /**
   * The change index of the settings database when `#known` was filled. The cache becomes invalid when that
   * index changes.
   */
  #knownIndex: LogIndex = 0;

  constructor(node: TokenNode, clock: Clock, random: Random) {
    this.#node = node;
    this.#clock = clock;
    this.#random = random;
  }

  /** Creates a token. The secret is returned once, and only its digest is stored. */
  async create(tokenRequest: TokenRequest): Promise<{ id: string; token: string }> {
    const id = this.#random.bytes(ID_BYTES).toHex();
    const token = `wr_${id}_${this.#random.bytes(SECRET_BYTES).toBase64(SECRET)}`;
    await this.#node.createDatabase(SETTINGS_DATABASE, false, LIMITS.requestMsDefault);
    await this.#write(this.#inserting(id, token, tokenRequest));
    return { id, token };
  }

  /**
   * Like `create`, but a retry returns the same token. The token is derived from `secret` and a stored salt.
   * @param secret text taken from the request. The cluster does not store this text.
   */
  async createOnce(
    tokenRequest: TokenRequest,
    keys: RequestKeys,
    request: KeyedRequest,
    secret: string,
  ): Promise<{ id: string; token: string }> {
    const derive = (id: string, salt: string): string =>
      `wr_${id}_${createHmac("sha256", salt).update(secret).digest().toBase64(SECRET)}`;
    const [id, salt] = [this.#random.bytes(ID_BYTES).toHex(), this.#random.bytes(SECRET_BYTES).toHex()];
    const digest = digestOf(derive(id, salt)).toHex();
    const first = await keys.writeOnce(
      request,
      { id, salt, digest },
      this.#inserting(id, derive(id, salt), tokenRequest),
    )
      .catch((error) => {
        throw toSettingsError(error, "tokens");
      });
    const token = derive(first.id, first.salt);
    if (digestOf(token).toHex() === first.digest) return { id: first.id, token };
    throw new NodeError(
      "idempotency_mismatch",
      `Cannot show token ${first.id} again: it was created with other credentials; revoke it, and send a new idempotency key`,
    );
  }

  #inserting(id: string, token: string, { role, grants, expiresMs, note }: TokenRequest): Statement[] {
    const digest = digestOf(token).toHex();
    const row = [id, digest, role, JSON.stringify(grants), note, this.#clock.wallMs(), expiresMs ?? null];
    return [
      { sql: CREATE_TOKENS, parameters: [] },
      { sql: `INSERT INTO tokens (${TOKEN_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?)`, parameters: row },
    ];
  }

  /** Creates an account, or replaces the account with the same ID. */
  async keepAccount({ id, digest, role, grants, note }: Omit<KeptToken, "createdMs">): Promise<void> {
    requireAccountId(id);
    const row = [id, digest.toHex(), role, JSON.stringify(grants), note, this.#clock.wallMs()];
    await this.#node.createDatabase(SETTINGS_DATABASE, false, LIMITS.requestMsDefault);
    await this.#write([
      { sql: CREATE_TOKENS, parameters: [] },
      {
        sql:
          `INSERT INTO tokens (${TOKEN_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, NULL) ON CONFLICT (id) DO UPDATE SET
          digest = excluded.digest, role = excluded.role, grants = excluded.grants, note = excluded.note`,
        parameters: row,
      },
    ]);
  }

  async accountRow(id: string): Promise<TokenRow | null> {
    const [row] = await this.#rows(`SELECT ${TOKEN_COLUMNS} FROM tokens WHERE id = ?`, [id], "linearizable");
    return row ?? null;
  }

  /**
   * Stores an account, unless it has changed since it was read or has been revoked. Returns whether it did.
   * @param before the result of `accountRow`
   */
  async swapAccount(before: TokenRow | null, after: TokenRow): Promise<boolean> {
    requireAccountId(after[0]);
    const values = "(?, ?, ?, ?, ?, ?, ?)";
    const sql = before === null
      ? `WITH given (${TOKEN_COLUMNS}) AS (VALUES ${values})
        INSERT OR IGNORE INTO tokens (${TOKEN_COLUMNS}) SELECT * FROM given WHERE NOT ${IS_REVOKED}`
      : `UPDATE tokens SET (${TOKEN_COLUMNS}) = ${values} WHERE (${TOKEN_COLUMNS}) IS ${values}`;
    await this.#node.createDatabase(SETTINGS_DATABASE, false, LIMITS.requestMsDefault);
    const { fields } = await this.#write([
      { sql: CREATE_TOKENS, parameters: [] },
      { sql: CREATE_REVOKED, parameters: [] },
      { sql, parameters: [...after, ...before ?? []] },
    ]);
    return parseFields<{ results: { changes: number }[] }>(fields.bytes).results.at(-1)!.changes === 1;
  }

  /** Returns the accounts with this user name, one per host, or all accounts if `name` is undefined. */
  async accountsOf(name: string | undefined, level: ReadLevel): Promise<KeptToken[]> {
    const rows = name === undefined
      ? await this.#rows(
        `SELECT ${TOKEN_COLUMNS} FROM tokens WHERE instr(id, '@') > 0 ORDER BY id`,
        [],
        level,
      )
      // "A" is the character after "@", so the range covers every ID that starts with `NAME@`.
      : await this.#rows(
        `SELECT ${TOKEN_COLUMNS} FROM tokens WHERE id > ?1 || '@' AND id < ?1 || 'A' AND instr(substr(id, length(?1) + 2), '@') = 0`,
        [name],
        level,
      );
    return rows.map(toToken);
  }

  async list(): Promise<Token[]> {
    const rows = await this.#rows(
      `SELECT ${TOKEN_COLUMNS} FROM tokens ORDER BY created_ms, id`,
      [],
      "linearizable",
    );
    return rows.map(toToken).map(({ digest: _digest, ...token }) => token);
  }

  /** Returns the names of the fleet's other clusters, which have their own copies of the tokens. */
  async otherClusters(): Promise<string[]> {
    return otherClusters(await this.#node.fleetView());
  }

  /** @throws NodeError not_found */
  async revoke(id: string): Promise<void> {
    if (await this.#read(id, "linearizable") === undefined) {
      throw new NodeError(
        "not_found",
        `There is no token ${id}; run "walraft token list" to see existing tokens`,
      );
    }
    await this.#write(revokeToken(id));
  }

  /** Returns the token with this ID unless it has expired. The result is synchronous if the token is cached. */
  find(id: string): KeptToken | undefined | Promise<KeptToken | undefined> {
    const index = this.#node.changeIndex(SETTINGS_DATABASE);
    if (index !== this.#knownIndex || this.#known.size >= KNOWN_MAX) {
      this.#known.clear();
      this.#knownIndex = index;
    }
    return this.#known.has(id) ? this.#unlessExpired(this.#known.get(id)) : this.#load(id, index);
  }

  /** Like `find`, but sees every acknowledged change. */
  async findCurrent(id: string): Promise<KeptToken | undefined> {
    return this.#unlessExpired(await this.#read(id, "linearizable"));
  }

  /**
   * Reads a token from the local copy. If the token is not found, falls back to a linearizable read, so that
   * a new token works on every node immediately.
   */
  async #load(id: string, index: LogIndex): Promise<KeptToken | undefined> {
    // Unauthenticated clients can send any string as a user name, so malformed IDs are neither queried nor
    // cached.
    if (!isTokenId(id)) return undefined;
    const found = await this.#read(id, "stale") ?? await this.#read(id, "linearizable");
    // A spare must not cache tokens. It has no databases, so it would never notice that a token changed.
    const present = this.#node.changeIndex(SETTINGS_DATABASE);
    const isCurrent = index === this.#knownIndex && index === present;
    if (isCurrent && this.#node.runsHere("read")) this.#known.set(id, found);
    return this.#unlessExpired(found);
  }

  #unlessExpired(token: KeptToken | undefined): KeptToken | undefined {
    return token?.expiresMs !== undefined && token.expiresMs <= this.#clock.wallMs() ? undefined : token;
  }

  async #read(id: string, level: ReadLevel): Promise<KeptToken | undefined> {
    const [row] = await this.#rows(`SELECT ${TOKEN_COLUMNS} FROM tokens WHERE id = ?`, [id], level);
    return row === undefined ? undefined : toToken(row);
  }

  async #rows(sql: string, parameters: SqlParameters, level: ReadLevel): Promise<Row[]> {
    const request = { database: SETTINGS_DATABASE, sql, parameters, level, ...RESPONSE };
    try {
      const { fields } = await this.#node.query(request);
      return toRows(fields.bytes);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }

  async #write(statements: readonly Statement[]): Promise<WriteResponse> {
    try {
      return await this.#node.write({ database: SETTINGS_DATABASE, kind: "batch", statements, ...RESPONSE });
    } catch (error) {
      throw toSettingsError(error, "tokens");
    }
  }
}

const RESPONSE = { timeoutMs: LIMITS.requestMsDefault, ...AS_ROWS } as const;
const SECRET = { alphabet: "base64url", omitPadding: true } as const;

function requireAccountId(id: string): void {
  if (!isAccount(id)) throw new NodeError("bad_request", `Cannot create account ${id}: the name is too long`);
}

export function toTokenRow({ id, digest, role, grants, note, createdMs, expiresMs }: KeptToken): TokenRow {
  return [id, digest.toHex(), role, JSON.stringify(grants), note, createdMs, expiresMs ?? null];
}

export function toToken([id, digest, role, grants, note, createdMs, expiresMs]: TokenRow): KeptToken {
  return {
    id,
    digest: Uint8Array.fromHex(digest),
    role: role as Role,
    grants: JSON.parse(grants),
    note,
    createdMs,
    expiresMs: expiresMs ?? undefined,
  };
}

export function isTokenId(id: string): boolean {
  return ID.test(id) || isAccount(id);
}

export function isAccount(id: string): boolean {
  return ACCOUNT.test(id);
}

/** Returns the ID embedded in a token, or undefined if the string is not a walraft token. */
export function idOf(token: string): string | undefined {
  return FORM.exec(token)?.[1];
}

export function digestOf(token: string): Uint8Array {
  return sha256(sha256(token));
}

/** Compares two digests in constant time, so that timing reveals nothing about a wrong token. */
export function isSame(digest: Uint8Array, other: Uint8Array): boolean {
  return timingSafeEqual(digest, other);
}

export function principalOf({ id, role, grants, expiresMs, createdMs }: KeptToken): Principal {
  return { id, role, grants, expiresMs, createdMs };
}

/** Returns the hash of the concatenated parts. */
export function sha256(...parts: readonly (string | Uint8Array)[]): Uint8Array {
  return parts.reduce((hash, part) => hash.update(part), createHash("sha256")).digest();
}
