/**
 * The connection handshake. The client sends the protocol version as one word. The server sends no response,
 * and closes the connection if it does not support the version.
 */

/**
 * The protocol version. Current clients use `one`, and clients older than dqlite 1.0 use `legacy`. The only
 * difference is that the `legacy` Leader response has no node ID.
 */
export type ProtocolVersion = "one" | "legacy";

export const HANDSHAKE_WORDS: Record<ProtocolVersion, bigint> = { one: 1n, legacy: 0x8610_4dd7_6043_3fe5n };

/**
 * @param word the first 8 bytes of the connection, from `FrameReader.takeWord`
 * @returns undefined for an unknown version or a different protocol
 */
export function decodeHandshake(word: DataView): ProtocolVersion | undefined {
  switch (word.getBigUint64(0, true)) {
    case HANDSHAKE_WORDS.one:
      return "one";
    case HANDSHAKE_WORDS.legacy:
      return "legacy";
    default:
      return undefined;
  }
}
