import { Buffer } from "node:buffer";
import { decodeFile } from "../../../common/file_encoding.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import { causeOf } from "../../../../core/base/thrown.ts";
import { outgoingFetch } from "../../../common/fetch/proxy_bypass.ts";
import { readOptionFile, standardStreamOf } from "../../../common/special_files.ts";
import { fetchWithRetry } from "../../../common/fetch/timed_fetch.ts";

/** Returns the text of a JSON Web Key Set. */
export type KeySource = () => Promise<string>;

/** Returns a source that reads a URL or a file, with limits on size and time. */
export function keySource(location: URL | string, clock: Clock): KeySource {
  if (typeof location === "string") {
    if (standardStreamOf(location) === "stdin") return () => Promise.try(readOptionFile, location);
    return async () => await readText((await Deno.open(location)).readable);
  }
  return async () => {
    try {
      const limits = { totalMs: LIMITS.jwksFetchMsMax, bytesMax: LIMITS.jwksBytesMax };
      const { status, body } = await fetchWithRetry(outgoingFetch, clock, location, {}, limits);
      if (status === 200) return await readText([body]);
      throw new Error(`the response has HTTP status ${status}`);
    } catch (cause) {
      const reason = causeOf(cause);
      const advice = reason.includes("UnknownIssuer")
        ? "; set DENO_CERT to the provider's CA certificate file"
        : "";
      throw new Error(reason + advice, { cause });
    }
  };
}

async function readText(stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > LIMITS.jwksBytesMax) throw new Error(`the key set exceeds ${LIMITS.jwksBytesMax} bytes`);
    chunks.push(chunk);
  }
  return decodeFile(Buffer.concat(chunks));
}
