import { isSame, sha256 } from "../../../server/access/tokens.ts";
import { CAPABILITIES, Capability, Status, TEXT_CHARSET, VERSION } from "./protocol.ts";
import { MysqlFailure } from "../failure.ts";
import { PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";

export const PLUGIN = "caching_sha2_password";
export const NONCE_BYTES = 20;
/** Connector/J accepts only ASCII bytes in the nonce. Other clients accept any nonzero byte. */
const NONCE_BYTE_MAX = 127;
const TLS_REQUEST_BYTES = 32;

const UTF8 = new TextDecoder();

/** @param random `NONCE_BYTES` random bytes */
export function nonceOf(random: Uint8Array): Uint8Array {
  return random.map((byte) => 1 + byte % NONCE_BYTE_MAX);
}

export function greeting(connectionId: number, nonce: Uint8Array, speaksTls: boolean): Uint8Array {
  const capabilities = CAPABILITIES | (speaksTls ? Capability.tls : 0);
  const writer = new PacketWriter();
  const start = writer.begin();
  writer.byte(10);
  writer.plain(`${VERSION}\0`);
  writer.u32(connectionId);
  writer.append(nonce.subarray(0, 8));
  writer.byte(0);
  writer.u16(capabilities & 0xffff);
  writer.byte(TEXT_CHARSET);
  writer.u16(Status.autocommit);
  writer.u16(capabilities >>> 16);
  writer.byte(NONCE_BYTES + 1);
  writer.append(new Uint8Array(10));
  writer.append(nonce.subarray(8));
  writer.plain(`\0${PLUGIN}\0`);
  writer.end(start, 0);
  return writer.take();
}

/**
 * Whether the packet is a TLS request, which is a truncated login packet. The full login follows once the
 * connection is encrypted.
 */
export function asksForTls(payload: Uint8Array): boolean {
  return payload.length === TLS_REQUEST_BYTES && (new PayloadReader(payload).u32() & Capability.tls) !== 0;
}

export interface Login {
  readonly capabilities: number;
  readonly user: string;
  /** The scrambled password, or empty if the client has no password. */
  readonly token: Uint8Array;
  /** Empty if the client did not specify a database. */
  readonly database: string;
  readonly plugin: string;
  /** The collation that the client requested, if it is case-sensitive. */
  readonly collation?: string | undefined;
  /** Whether the client is the `mysqldump` of MySQL 8 or later. */
  readonly isMysqldump8?: boolean;
}

const EXACT_COLLATIONS: ReadonlyMap<number, string> = new Map([
  [46, "utf8mb4_bin"],
  [63, "binary"],
  [83, "utf8mb3_bin"],
]);

/** @throws MysqlFailure */
export function readLogin(payload: Uint8Array): Login {
  const reader = new PayloadReader(payload);
  const capabilities = (reader.u32() & CAPABILITIES) >>> 0;
  if ((capabilities & Capability.protocol41) === 0) {
    throw new MysqlFailure(1043, "08S01", "The client is too old: it must support the MySQL 4.1 protocol");
  }
  // Read the character set, skipping the maximum packet size before it and the zero padding after it.
  reader.bytes(4);
  const charset = reader.u8();
  requireSafeCharset(charset);
  reader.bytes(23);
  return { capabilities, collation: EXACT_COLLATIONS.get(charset), ...readUser(reader, capabilities) };
}

/**
 * Parses COM_CHANGE_USER, which has the same fields as a login in a different order, but no capability flags.
 * @param capabilities the flags from the connection's first login
 */
export function readChangeUser(payload: Uint8Array, capabilities: number): Login {
  const reader = new PayloadReader(payload.subarray(1));
  const user = reader.text();
  const token = reader.bytes(reader.u8());
  const database = reader.text();
  if (reader.left > 0) requireSafeCharset(reader.u16());
  const plugin = reader.left > 0 ? textAtEnd(reader) : "";
  return { capabilities, user, token, database, plugin };
}

/**
 * In Big5, Shift-JIS, GBK and GB 18030, a multibyte character can contain a backslash byte, so client and
 * server could disagree about where a string ends.
 */
const UNSAFE_CHARSETS: ReadonlySet<number> = new Set([1, 13, 28, 84, 87, 88, 95, 96, 248, 249, 250]);

function requireSafeCharset(charset: number): void {
  if (UNSAFE_CHARSETS.has(charset)) {
    throw new MysqlFailure(1115, "42000", `Unknown character set ${charset}: connect with utf8mb4`);
  }
}

/** Matches connection attributes, in which a length byte precedes each value. */
const MYSQLDUMP_8 = [
  /program_name.mysqldump/s,
  /_client_name.libmysql/s,
  /_client_version.(?:[89]|[2-9]\d)\./s,
];

function readUser(reader: PayloadReader, capabilities: number): Omit<Login, "capabilities"> {
  const has = (flag: number): boolean => (capabilities & flag) !== 0;
  const user = reader.text();
  const token = reader.bytes(has(Capability.countedToken) ? reader.count() : reader.u8());
  // Some clients set the database flag but end the packet without a database name.
  const database = has(Capability.connectWithDatabase) && reader.left > 0 ? textAtEnd(reader) : "";
  const plugin = has(Capability.pluginAuth) && reader.left > 0 ? textAtEnd(reader) : "";
  const attributes = UTF8.decode(reader.rest());
  const isMysqldump8 = MYSQLDUMP_8.every((pattern) => pattern.test(attributes));
  return { user, token, database, plugin, isMysqldump8 };
}

/** Reads a NUL-terminated string. Some clients omit the terminator at the end of the packet. */
function textAtEnd(reader: PayloadReader): string {
  const bytes = reader.rest();
  const end = bytes.indexOf(0);
  reader.back(end < 0 ? 0 : bytes.length - end - 1);
  return UTF8.decode(end < 0 ? bytes : bytes.subarray(0, end));
}

/**
 * Builds the packet that asks the client to switch to the only authentication plugin that this server
 * supports.
 */
export function pluginSwitch(nonce: Uint8Array, number: number): Uint8Array {
  const writer = new PacketWriter();
  const start = writer.begin();
  writer.byte(0xfe);
  writer.plain(`${PLUGIN}\0`);
  writer.append(nonce);
  writer.byte(0);
  writer.end(start, number);
  return writer.take();
}

/**
 * Whether the token proves knowledge of the password. The client sends SHA256(password) XOR SHA256(digest +
 * nonce).
 * @param digest SHA256(SHA256(password))
 */
export function isPassword(token: Uint8Array, digest: Uint8Array, nonce: Uint8Array): boolean {
  return passwordHash(token, digest, nonce) !== undefined;
}

/** Returns SHA256(password) if `isPassword` holds. */
export function passwordHash(
  token: Uint8Array,
  digest: Uint8Array,
  nonce: Uint8Array,
): Uint8Array | undefined {
  if (token.length !== digest.length) return undefined;
  const mask = sha256(digest, nonce);
  const hash = Uint8Array.from(token, (byte, at) => byte ^ mask[at]!);
  return isSame(sha256(hash), digest) ? hash : undefined;
}
