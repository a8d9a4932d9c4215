/**
 * The state that a baton carries, from which any node can revive a lost stream. Only the stream's node could verify a
 * signature, so the state is untrusted input. It has nothing that its client could not set with SQL.
 */
import { z } from "zod";
import type { SessionState } from "../../server/sessions/session.ts";

/** Every request and response repeats the baton. A stream with more state cannot be revived. */
export const STATE_LENGTH_MAX = 4_096;

export interface StreamState extends SessionState {
  readonly storedSql?: readonly (readonly [id: number, sql: string])[] | undefined;
  /** Set from BEGIN until the client ends the transaction. */
  readonly transaction?: {
    /** See `Transaction.isProvisional`. */
    readonly isProvisional: boolean;
    /** The log index of the database's last change, unless the transaction has nothing to commit. */
    readonly changeIndex?: number | undefined;
    /** Set in a fleet if nothing has followed a plain BEGIN, so that another cluster can repeat that statement. */
    readonly isEmpty?: true | undefined;
  } | undefined;
}

const name = z.string();
/** An unknown field may be a later release's setting, which must not be dropped. */
const Schema = z.strictObject({
  foreignKeys: z.enum(["on", "off"]),
  defersForeignKeys: z.boolean(),
  timeoutMs: z.int().positive(),
  altersAsLegacy: z.boolean(),
  counters: z.union([z.literal("lost"), z.tuple([z.int().min(0), z.string().regex(/^-?\d{1,19}$/)])]),
  temporary: z.array(z.strictObject({ type: name, name, table: name.optional(), event: name.optional() })),
  storedSql: z.array(z.tuple([z.int32(), z.string()])),
  transaction: z.strictObject({
    isProvisional: z.boolean(),
    changeIndex: z.int().optional(),
    isEmpty: z.literal(true).optional(),
  }),
}).partial();

const BASE64 = { alphabet: "base64url", omitPadding: true } as const;
const UTF8 = new TextEncoder();

/** Returns undefined if the state is too large. */
export function encodeState(state: StreamState): string | undefined {
  const text = UTF8.encode(JSON.stringify(state)).toBase64(BASE64);
  return text.length <= STATE_LENGTH_MAX ? text : undefined;
}

/** Returns undefined unless the whole state is understood. */
export function decodeState(text: string): StreamState | undefined {
  if (text.length > STATE_LENGTH_MAX) return undefined;
  try {
    return Schema.parse(JSON.parse(new TextDecoder().decode(Uint8Array.fromBase64(text, BASE64))));
  } catch {
    return undefined;
  }
}
