/**
 * Gets temporary AWS keys from a child process, which is either the profile's `credential_process` or the AWS SDK.
 * Inside a node, the SDK would keep its memory, read settings of its own, and outlast a timeout.
 */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { z } from "zod";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import { childCommand } from "../../../../core/host/child_command.ts";
import { childEnvironment } from "../../../../core/host/child_environment.ts";
import { assetUrl } from "../../../../core/sql/wasm/asset_url.ts";
import type { AwsKeys, CredentialSource, KeyProvider } from "./credential_source.ts";
import {
  SDK_BUNDLE,
  SDK_COMMAND,
  type SdkProvider,
  type SdkRequest,
  type SdkResponse,
} from "./sdk_messages.ts";

export interface ExpiringKeys extends AwsKeys {
  /** The wall-clock time at which the keys expire, or Infinity. */
  readonly expiresMs: Milliseconds;
}

export interface ProviderDeps {
  readonly clock: Clock;
  readonly signal?: AbortSignal;
  /** PEM text of CA certificates to trust in addition to the public CAs. */
  readonly authority?: string | undefined;
}

/** A provider did not issue keys. The message never contains keys or tokens. */
export class ProviderError extends Error {
  /** Whether an immediate retry may succeed. */
  readonly isTransient: boolean;

  constructor(message: string, isTransient: boolean) {
    super(message);
    this.isTransient = isTransient;
  }
}

/** A response holds a few KiB of keys, so anything much larger comes from the wrong server or program. */
const RESPONSE_BYTES_MAX = 64 * 1024;
/** An error message quotes at most this much of a provider's explanation. */
const DETAIL_LENGTH_MAX = 300;
/** Programs and STS may have to contact an identity provider. The other two services run on this machine. */
const TIMEOUTS_MS = {
  process: 60_000,
  role: 30_000,
  "web identity": 30_000,
  container: 5_000,
  instance: 5_000,
};
/** The time that the SDK's process may take to start on a busy machine. */
const START_MS = 10_000;

/** Keys and tokens are sent in HTTP headers, so they must be printable ASCII. */
const PRINTABLE = /^[ -~]*$/;
const KEY = z.string().min(1).regex(PRINTABLE);
const KEYS = z.object({
  AccessKeyId: KEY,
  SecretAccessKey: KEY,
  SessionToken: z.string().regex(PRINTABLE).nullish(),
  Expiration: z.string().refine((text) => !Number.isNaN(Date.parse(text))).nullish(),
});
const PROCESS_KEYS = KEYS.extend({ Version: z.literal(1) });

type Call = ProviderDeps & { readonly signal: AbortSignal; readonly timeoutMs: Milliseconds };

/** Returns the keys of a source. Rejects with a ProviderError. */
export async function fetchKeys(source: CredentialSource, deps: ProviderDeps): Promise<ExpiringKeys> {
  if (!("provider" in source)) {
    const { accessKeyId, secretAccessKey, sessionToken } = source;
    return { accessKeyId, secretAccessKey, sessionToken, expiresMs: Infinity };
  }
  const { provider } = source;
  const caller = provider.kind === "role" ? await fetchKeys(provider.source, deps) : undefined;
  const [timeout, timeoutMs] = [new AbortController(), TIMEOUTS_MS[provider.kind]];
  const cancel = deps.clock.after(
    timeoutMs + (provider.kind === "process" ? 0 : START_MS),
    () => timeout.abort(),
  );
  const signal = AbortSignal.any([timeout.signal, ...deps.signal === undefined ? [] : [deps.signal]]);
  try {
    const keys = await issue(provider, caller, { ...deps, signal, timeoutMs });
    if (keys.expiresMs > deps.clock.wallMs()) return keys;
    throw new Error(
      `its keys expired at ${new Date(keys.expiresMs).toISOString()}; check this machine's clock`,
    );
  } catch (error) {
    const reason = timeout.signal.aborted
      ? `timed out after ${timeoutMs / 1_000} s`
      : (error as Error).message;
    const isTransient = !timeout.signal.aborted && error instanceof ProviderError && error.isTransient;
    throw new ProviderError(`${describe(provider)} provided no credentials: ${reason}`, isTransient);
  } finally {
    cancel();
  }
}

function describe(provider: KeyProvider): string {
  // The command is not shown, because its arguments may contain secrets.
  if (provider.kind === "process") return `the credential_process of the profile ${provider.profile}`;
  if ("role" in provider) return `STS at ${new URL(provider.role.url).host} (role ${provider.role.arn})`;
  const service = provider.kind === "container"
    ? "container credentials endpoint"
    : "instance metadata service";
  return `the ${service} at ${new URL(provider.url).host}`;
}

/** @param caller the keys that sign the request to assume a role */
async function issue(provider: KeyProvider, caller: AwsKeys | undefined, call: Call): Promise<ExpiringKeys> {
  switch (provider.kind) {
    case "process":
      // The SDK's provider has no time limit, waits for a prompt forever, and quotes the command in its errors.
      return readKeys(PROCESS_KEYS, readJson(await run(["/bin/sh", "-c", provider.command], call.signal)));
    case "container": {
      const token = provider.readToken();
      if (!PRINTABLE.test(token ?? "")) throw new Error("the authorization token must be one line of ASCII");
      return await askSdk({ kind: "container", url: provider.url, token }, call);
    }
    case "instance":
      return await askSdk(provider, call).catch((error: Error) => {
        if (!error.message.startsWith("it returned 404")) throw error;
        throw new Error("the instance has no role; attach an instance profile");
      });
    case "web identity":
      return await askSdk({ kind: "web identity", role: provider.role, token: provider.readToken() }, call);
    case "role":
      return await askSdk({ kind: "role", role: provider.role, caller: caller! }, call);
  }
}

async function askSdk(provider: SdkProvider, { signal, timeoutMs, authority }: Call): Promise<ExpiringKeys> {
  const bundle = assetUrl(SDK_BUNDLE);
  const program = existsSync(bundle) ? bundle : new URL("./sdk_main.ts", import.meta.url);
  const { hostname } = new URL("role" in provider ? provider.role.url : provider.url);
  // `node:https` needs a `sys` permission that Deno cannot grant alone.
  const permissions = ["--allow-env", "--allow-sys", `--allow-net=${hostname}`];
  const command = [...childCommand(program.href, permissions), SDK_COMMAND];
  const input = JSON.stringify({ provider, timeoutMs, authority } satisfies SdkRequest);
  const response = readJson(await run(command, signal, input, childEnvironment())) as SdkResponse;
  if ("keys" in response) return readKeys(KEYS, response.keys);
  throw new ProviderError(response.reason.slice(0, DETAIL_LENGTH_MAX), response.isTransient);
}

/** Runs a program, and returns its output. */
function run(
  [program, ...words]: readonly string[],
  signal: AbortSignal,
  input = "",
  env?: Record<string, string>,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { signal, env, maxBuffer: RESPONSE_BYTES_MAX, killSignal: "SIGKILL" } as const;
    const child = execFile(program!, words, options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const ending = typeof error.code === "number"
        ? `it exited with code ${error.code}`
        : error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER"
        ? `it printed more than ${RESPONSE_BYTES_MAX} bytes`
        : `it ended with ${error.code ?? error.signal}`;
      reject(new Error(ending + detail(stderr)));
    });
    // A program that prompts for input must fail instead of waiting. The callback reports one that exits early.
    child.stdin?.on("error", () => {}).end(input);
  });
}

function readJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message would quote the text, which may contain keys.
    throw new Error("its output is not JSON");
  }
}

function readKeys(schema: typeof KEYS | typeof PROCESS_KEYS, value: unknown): ExpiringKeys {
  const { data, error } = schema.safeParse(value);
  if (data === undefined) {
    const fields = new Set(error.issues.map(({ path }) => String(path[0] ?? "AccessKeyId")));
    throw new Error(`its output lacks a valid ${[...fields].join(", ")}`);
  }
  return {
    accessKeyId: data.AccessKeyId,
    secretAccessKey: data.SecretAccessKey,
    sessionToken: data.SessionToken || undefined,
    expiresMs: data.Expiration ? Date.parse(data.Expiration) : Infinity,
  };
}

function detail(text: string): string {
  const line = text.replace(/\s+/g, " ").trim().slice(-DETAIL_LENGTH_MAX);
  return line === "" ? "" : ` (${line})`;
}
