/** Fetches temporary AWS keys from a program, STS, a container agent or the EC2 metadata service. */
import { execFile } from "node:child_process";
import { AwsV4Signer } from "aws4fetch";
import { z } from "zod";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import { directClient, type Fetch, Stalled } from "../../fetch/proxy_bypass.ts";
import { fetchWithRetry, type WholeResponse } from "../../fetch/timed_fetch.ts";
import type { AwsKeys, CredentialSource, KeyProvider, Role } from "./credential_source.ts";
import { readError, textOf } from "./s3_responses.ts";

export interface ExpiringKeys extends AwsKeys {
  /** The wall-clock time at which the keys expire, or Infinity. */
  readonly expiresMs: Milliseconds;
}

export interface ProviderDeps {
  readonly clock: Clock;
  readonly signal?: AbortSignal;
  /** Sends a request, trusting the configured CA bundle if there is one. */
  readonly fetch: Fetch;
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
/** STS sends these codes with status 400, although a retry may succeed. */
const RETRIED_CODES: ReadonlySet<string> = new Set(["Throttling", "IDPCommunicationError"]);

/** Keys and tokens are sent in HTTP headers, so they must be printable ASCII. */
const PRINTABLE = /^[ -~]*$/;
const KEY = z.string().min(1).regex(PRINTABLE);
const TOKEN = z.string().regex(PRINTABLE).nullish();
const KEYS = z.object({
  AccessKeyId: KEY,
  SecretAccessKey: KEY,
  SessionToken: TOKEN,
  Token: TOKEN,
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
  // A request that is sent again still gets the provider's whole time.
  const retryMs = provider.kind === "process" ? 0 : LIMITS.storeSilenceMs;
  const cancel = deps.clock.after(timeoutMs + retryMs, () => timeout.abort(new Stalled()));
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
      return readKeys(PROCESS_KEYS, readJson(await run(provider.command, call.signal)));
    case "container": {
      const token = provider.readToken();
      if (!PRINTABLE.test(token ?? "")) throw new Error("the authorization token must be one line of ASCII");
      const headers = token === undefined ? {} : { authorization: token };
      return readKeys(KEYS, readJson(await localRequest(provider.url, { headers }, call)));
    }
    case "instance":
      return await instanceKeys(provider.url, call);
    case "web identity": {
      const fields = { Action: "AssumeRoleWithWebIdentity", WebIdentityToken: provider.readToken() };
      return await assumeRole(provider.role, fields, undefined, call);
    }
    case "role":
      return await assumeRole(
        provider.role,
        { Action: "AssumeRole", ExternalId: provider.role.externalId },
        caller,
        call,
      );
  }
}

/** Runs a command with the shell, as the AWS SDKs for Go and JavaScript do, and returns its output. */
function run(command: string, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { signal, maxBuffer: RESPONSE_BYTES_MAX, killSignal: "SIGKILL" } as const;
    const child = execFile("/bin/sh", ["-c", command], options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const ending = typeof error.code === "number"
        ? `it exited with code ${error.code}`
        : error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER"
        ? `it printed more than ${RESPONSE_BYTES_MAX} bytes`
        : `it ended with ${error.code ?? error.signal}`;
      reject(new Error(ending + detail(stderr)));
    });
    // A program that prompts for input must fail instead of waiting.
    child.stdin?.end();
  });
}

/** Uses version 2 of the metadata protocol, which every instance supports. */
async function instanceKeys(origin: string, call: Call): Promise<ExpiringKeys> {
  const lifetime = { "x-aws-ec2-metadata-token-ttl-seconds": "60" };
  const token = await localRequest(`${origin}/latest/api/token`, { method: "PUT", headers: lifetime }, call);
  if (!PRINTABLE.test(token.trim())) throw new Error("the response is not a session token");
  const init = { headers: { "x-aws-ec2-metadata-token": token.trim() } };
  const roles = `${origin}/latest/meta-data/iam/security-credentials/`;
  const role = await localRequest(roles, init, call).catch((error: Error) => {
    if (error.message.startsWith("it returned 404")) return "";
    throw error;
  });
  if (role.trim() === "") throw new Error("the instance has no role; attach an instance profile");
  return readKeys(KEYS, readJson(await localRequest(roles + role.trim(), init, call)));
}

async function assumeRole(
  { arn, url, region, sessionName, durationSeconds }: Role,
  fields: Readonly<Record<string, string | undefined>>,
  caller: AwsKeys | undefined,
  call: Call,
): Promise<ExpiringKeys> {
  const common = { Version: "2011-06-15", RoleArn: arn, RoleSessionName: sessionName };
  const form = new URLSearchParams();
  for (const [name, value] of Object.entries({ ...fields, ...common, DurationSeconds: durationSeconds })) {
    if (value !== undefined) form.set(name, value);
  }
  const init = {
    method: "POST",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: `${form}`,
  };
  const { headers } = caller === undefined ? init : await new AwsV4Signer({
    ...init,
    url,
    accessKeyId: caller.accessKeyId,
    secretAccessKey: caller.secretAccessKey,
    ...(caller.sessionToken === undefined ? {} : { sessionToken: caller.sessionToken }),
    service: "sts",
    region,
    datetime: new Date(call.clock.wallMs()).toISOString().replace(/[:-]|\.\d{3}/g, ""),
  }).sign();
  const xml = await request(url, { ...init, headers }, call);
  return readKeys(
    KEYS,
    Object.fromEntries(Object.keys(KEYS.shape).map((name) => [name, textOf(xml, name)?.trim()])),
  );
}

/** Sends a request that bypasses `HTTP_PROXY`. A proxy would see the keys, or return its own machine's keys. */
async function localRequest(url: string, init: RequestInit, call: Call): Promise<string> {
  if (new URL(url).protocol === "https:") return await request(url, init, call);
  return await request(url, init, {
    ...call,
    async fetch(target, options) {
      using client = directClient();
      return await fetch(target, { ...options, client });
    },
  });
}

async function request(url: string, init: RequestInit, call: Call): Promise<string> {
  let response: WholeResponse;
  try {
    const limits = { totalMs: call.timeoutMs, bytesMax: RESPONSE_BYTES_MAX };
    response = await fetchWithRetry(
      call.fetch,
      call.clock,
      new URL(url),
      { ...init, signal: call.signal },
      limits,
    );
  } catch (error) {
    const { cause, message } = error as Error;
    throw new ProviderError(
      `it cannot be reached (${cause instanceof Error ? cause.message : message})`,
      true,
    );
  }
  const { status, body } = response;
  const ok = status >= 200 && status < 300;
  if (ok && body.length > RESPONSE_BYTES_MAX) {
    throw new Error(`it returned more than ${RESPONSE_BYTES_MAX} bytes`);
  }
  const text = new TextDecoder().decode(body);
  if (ok) return text;
  const error = readError(text);
  const reason = error === undefined ? detail(text) : ` ${error.code}${detail(error.message)}`;
  const isTransient = status >= 500 || status === 429 || RETRIED_CODES.has(error?.code ?? "");
  throw new ProviderError(`it returned ${status}${reason}`, isTransient);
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
    sessionToken: data.SessionToken || data.Token || undefined,
    expiresMs: data.Expiration ? Date.parse(data.Expiration) : Infinity,
  };
}

function detail(text: string): string {
  const line = text.replace(/\s+/g, " ").trim().slice(-DETAIL_LENGTH_MAX);
  return line === "" ? "" : ` (${line})`;
}
