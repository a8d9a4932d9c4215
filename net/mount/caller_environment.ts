import { Buffer } from "node:buffer";
import { gunzipSync } from "node:zlib";
import { readProcFile } from "./system/descriptor.ts";
import type { RawText } from "./system/libc.ts";

/**
 * Returns the environment in which the user started walraft, without walraft's token. The launchers change the
 * environment, so they pass the original in one variable: the content of /proc/PID/environ, in gzip and Base64.
 */
export function callerEnvironment(): RawText[] {
  const packed = Deno.env.get("WALRAFT_CALLER_ENVIRONMENT");
  const text = packed
    ? gunzipSync(Buffer.from(packed, "base64")).toString("latin1")
    : readProcFile("/proc/self/environ");
  return text.split("\0").filter((entry) => entry !== "" && !/^WALRAFT_TOKEN(_FILE)?=/.test(entry));
}
