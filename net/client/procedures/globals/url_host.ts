/** Host parsing as in the WHATWG URL Standard, except that domain names must be ASCII. */

const FORBIDDEN_IN_HOST = /[^\x21-\x7e]|[#/:<>?@[\\\]^|]/;

/**
 * @param isSpecial whether the URL has a special scheme, such as `http:`, for which the host is a domain name
 * or an IPv4 address
 * @returns the normalized host, or undefined if it is invalid
 */
export function parseHost(text: string, isSpecial: boolean): string | undefined {
  if (text.startsWith("[")) return text.endsWith("]") ? parseIpv6(text.slice(1, -1)) : undefined;
  if (!isSpecial) return FORBIDDEN_IN_HOST.test(text) ? undefined : text;
  const domain = text.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  if (FORBIDDEN_IN_HOST.test(domain) || domain.includes("%")) return undefined;
  const endsInNumber = /(?:^|\.)(?:\d+|0x[\da-f]*)\.?$/i.test(domain);
  return endsInNumber ? parseIpv4(domain.toLowerCase()) : domain.toLowerCase();
}

/**
 * Parses an IPv4 address, which consists of one to four decimal, octal or hexadecimal numbers. The last
 * number fills the remaining bytes.
 */
function parseIpv4(text: string): string | undefined {
  const numbers = text.replace(/\.$/, "").split(".").map((part) => {
    if (/^0x[\da-f]*$/.test(part)) return parseInt(`0${part.slice(2)}`, 16);
    return /^0[0-7]*$/.test(part) ? parseInt(part, 8) : /^[1-9]\d*$/.test(part) ? Number(part) : NaN;
  });
  const last = numbers.pop()!;
  const isValid = numbers.length < 4 && numbers.every((byte) => byte < 256) &&
    last < 256 ** (4 - numbers.length);
  if (!isValid) return undefined;
  const address = numbers.reduce((sum, byte, i) => sum + byte * 256 ** (3 - i), last);
  return [24, 16, 8, 0].map((shift) => address >>> shift & 255).join(".");
}

function parseIpv6(text: string): string | undefined {
  // A dotted IPv4 address may replace the last two groups.
  const hex = text.replace(/:((?:(?:0|[1-9]\d*)\.){3}(?:0|[1-9]\d*))$/, (whole, ipv4: string) => {
    const bytes = ipv4.split(".").map(Number);
    if (bytes.some((byte) => byte > 255)) return whole;
    return [0, 2].map((i) => `:${(bytes[i]! << 8 | bytes[i + 1]!).toString(16)}`).join("");
  });
  const [head = [], tail, extra] = hex.split("::").map((half) => half === "" ? [] : half.split(":"));
  const omitted = 8 - head.length - (tail?.length ?? 0);
  if (extra !== undefined || (tail === undefined ? omitted !== 0 : omitted < 1)) return undefined;
  const groups = [...head, ...Array<string>(omitted).fill("0"), ...tail ?? []];
  if (!groups.every((group) => /^[\da-f]{1,4}$/i.test(group))) return undefined;
  const full = groups.map((group) => parseInt(group, 16).toString(16)).join(":");
  // Replace the longest run of two or more zero groups with "::". In a tie, the first run wins.
  for (let count = 8; count > 1; count--) {
    const zeros = new RegExp(`(?:^|:)0(?::0){${count - 1}}(?::|$)`);
    if (zeros.test(full)) return `[${full.replace(zeros, "::")}]`;
  }
  return `[${full}]`;
}
