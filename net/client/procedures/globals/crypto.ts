import { describe } from "./describe.ts";

declare const walraftAsk: (sql: string, values: string) => string;

/**
 * Gets random bytes from SQLite, which uses the operating system's source. QuickJS has no cryptographically
 * secure generator.
 */
function randomHex(count: number): string {
  const response = JSON.parse(walraftAsk("SELECT hex(randomblob(?)) AS hex", `[${count}]`));
  if (response.error !== undefined) {
    const fix = response.error.message.includes("has no database")
      ? "; upgrade the nodes, or use crypto only inside procedures"
      : "";
    throw new Error(`Cannot get random bytes: ${response.error.message}${fix}`);
  }
  return count === 0 ? "" : response.rows[0].hex;
}

export const crypto = {
  getRandomValues<T extends ArrayBufferView>(array: T): T {
    if (!ArrayBuffer.isView(array)) throw new TypeError(`Cannot fill ${describe(array)} with random bytes`);
    const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
    const hex = randomHex(bytes.length);
    for (let i = 0; i < bytes.length; i++) bytes[i] = parseInt(hex.slice(2 * i, 2 * i + 2), 16);
    return array;
  },
  randomUUID(): string {
    const hex = randomHex(16).toLowerCase();
    const variant = (parseInt(hex[16]!, 16) & 3 | 8).toString(16);
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${
      hex.slice(20)
    }`;
  },
};
