/**
 * Checks whether a certificate allows server authentication. node:crypto does not expose this information, so
 * this module parses the certificate. Only node certificates allow server authentication.
 */

/** The OIDs of the extended key usage extension (RFC 5280, 4.2.1.12) and of its serverAuth value. */
const EXTENDED_KEY_USAGE = [0x55, 0x1d, 0x25];
const SERVER_AUTH = [0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x01];
/** The DER tag of a certificate's extensions field. */
const EXTENSIONS = 0xa3;

interface Field {
  readonly tag: number;
  readonly content: Uint8Array;
}

/** @param der a certificate with a verified CA signature, so that its structure can be trusted */
export function allowsServerAuth(der: Uint8Array): boolean {
  const [certificate] = fieldsOf(der);
  const [signed] = fieldsOf(certificate?.content);
  const extensions = fieldsOf(signed?.content).find(({ tag }) => tag === EXTENSIONS);
  const [list] = fieldsOf(extensions?.content);
  return fieldsOf(list?.content).some((extension) => {
    const fields = fieldsOf(extension.content);
    if (!holds(fields[0], EXTENDED_KEY_USAGE)) return false;
    const [usages] = fieldsOf(fields.at(-1)?.content);
    return fieldsOf(usages?.content).some((usage) => holds(usage, SERVER_AUTH));
  });
}

/** Parses consecutive DER fields, each of which has a tag, a length and content. */
function fieldsOf(bytes: Uint8Array = new Uint8Array(0)): Field[] {
  const fields: Field[] = [];
  for (let at = 0; at + 1 < bytes.byteLength;) {
    const tag = bytes[at] as number;
    let length = bytes[at + 1] as number;
    at += 2;
    if (length > 0x80) {
      const end = at + length - 0x80;
      length = 0;
      while (at < end) length = length * 256 + (bytes[at++] ?? 0);
    }
    fields.push({ tag, content: bytes.subarray(at, at + length) });
    at += length;
  }
  return fields;
}

function holds(field: Field | undefined, bytes: readonly number[]): boolean {
  return field?.content.join() === bytes.join();
}
