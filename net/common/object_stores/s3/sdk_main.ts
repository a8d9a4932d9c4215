/**
 * The entry point of a process that gets temporary keys from one provider of the AWS SDK, and exits. It reads an
 * `SdkRequest` from standard input, and prints an `SdkResponse`.
 */
import tls from "node:tls";
import {
  fromHttp,
  fromInstanceMetadata,
  fromTemporaryCredentials,
  fromWebToken,
} from "@aws-sdk/credential-providers";
import { outgoingFetch } from "../../fetch/proxy_bypass.ts";
import { trustingFetch } from "../../fetch/trusting_fetch.ts";
import type { Role } from "./credential_source.ts";
import type { SdkRequest, SdkResponse } from "./sdk_messages.ts";

/** STS sends these codes with status 400, although a retry may succeed. */
const RETRIED_CODES: ReadonlySet<string> = new Set(["Throttling", "IDPCommunicationError"]);
/** Deno has these functions, but its type declarations lack one. */
const { getCACertificates, setDefaultCACertificates } = tls as typeof tls & {
  setDefaultCACertificates(certificates: readonly string[]): void;
};
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

/** The fields in which the providers describe a failure. */
interface SdkError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly statusCode?: number;
  readonly Code?: string;
  readonly Message?: string;
}

/** The node has already chosen the provider. A setting such as `defaults_mode = auto` would contact another. */
function hideSettings(): void {
  for (const name of Object.keys(Deno.env.toObject())) if (name.startsWith("AWS_")) Deno.env.delete(name);
  // The SDK looks for its files in `HOME`, and needs a permission to find that directory without the variable.
  Deno.env.set("HOME", "/dev/null");
}

/** A proxy would see the keys, or return its own machine's keys. */
function bypassProxy(): void {
  for (const name of Object.keys(Deno.env.toObject())) if (/_proxy$/i.test(name)) Deno.env.delete(name);
}

function providerOf(request: SdkRequest): ReturnType<typeof fromHttp> {
  const { provider, timeoutMs: timeout, authority } = request;
  // The node retries with its own backoff.
  const local = { timeout, maxRetries: 0, logger: SILENT };
  switch (provider.kind) {
    case "container":
      bypassProxy();
      if (authority !== undefined) setDefaultCACertificates([...getCACertificates(), authority]);
      return fromHttp({
        ...local,
        awsContainerCredentialsFullUri: provider.url,
        awsContainerAuthorizationToken: provider.token ?? "",
      });
    case "instance":
      bypassProxy();
      // This provider has no option for its address.
      Deno.env.set("AWS_EC2_METADATA_SERVICE_ENDPOINT", provider.url);
      return fromInstanceMetadata({ ...local, ec2MetadataV1Disabled: true });
    case "web identity": {
      const { role, token } = provider;
      return fromWebToken({
        roleArn: role.arn,
        roleSessionName: role.sessionName,
        webIdentityToken: token,
        ...role.durationSeconds && { durationSeconds: Number(role.durationSeconds) },
        clientConfig: stsConfig(role, request),
      });
    }
    case "role": {
      const { role, caller: { accessKeyId, secretAccessKey, sessionToken } } = provider;
      return fromTemporaryCredentials({
        masterCredentials: { accessKeyId, secretAccessKey, ...sessionToken && { sessionToken } },
        params: {
          RoleArn: role.arn,
          RoleSessionName: role.sessionName,
          ExternalId: role.externalId,
          DurationSeconds: role.durationSeconds === undefined ? undefined : Number(role.durationSeconds),
        },
        clientConfig: stsConfig(role, request),
      });
    }
  }
}

/** The SDK's own HTTP client would ignore `HTTPS_PROXY` and `AWS_CA_BUNDLE`. */
function stsConfig({ url, region }: Role, { timeoutMs, authority }: SdkRequest): object {
  const send = authority === undefined ? outgoingFetch : trustingFetch(authority);
  const requestHandler = {
    async handle(
      { method, headers, body }: RequestInit & { method: string; headers: HeadersInit; body: string },
    ) {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await send(url, { method, headers, body, signal, redirect: "manual" });
      const fields = { statusCode: response.status, headers: Object.fromEntries(response.headers) };
      return { response: { ...fields, body: await response.bytes() } };
    },
  };
  // The default user agent includes the OS release, which a compiled binary may not read.
  const defaultUserAgentProvider = () => Promise.resolve([["walraft"]]);
  return { endpoint: url, region, maxAttempts: 1, requestHandler, defaultUserAgentProvider };
}

function failureOf(error: SdkError): SdkResponse {
  // The parser's message would quote the response, which may contain keys.
  if (error.name === "SyntaxError") return { reason: "its output is not JSON", isTransient: false };
  if (error.name === "InstanceMetadataV1FallbackError") {
    const reason = "it issued no session token; in a container, the metadata hop limit must be at least 2";
    return { reason, isTransient: true };
  }
  const status = error.$metadata?.httpStatusCode ?? error.statusCode ??
    Number(/^Server responded with status: (\d+)$/.exec(error.message)?.[1]);
  if (status >= 300) {
    const detail = error.Code && (error.$metadata === undefined ? error.Message : error.message);
    return {
      reason: `it returned ${status}${error.Code ? ` ${error.Code}` : ""}${detail ? ` (${detail})` : ""}`,
      isTransient: status >= 500 || status === 429 || RETRIED_CODES.has(error.Code ?? ""),
    };
  }
  if (status >= 200) return { reason: "its output is not a response of STS", isTransient: false };
  if (/^Invalid response|not of the required format/.test(error.message)) {
    return { reason: "its output lacks valid keys", isTransient: false };
  }
  const { message } = error.cause instanceof Error ? error.cause : error;
  return { reason: message, isTransient: true };
}

async function respond(request: SdkRequest): Promise<SdkResponse> {
  hideSettings();
  try {
    const keys = await providerOf(request)();
    return {
      keys: {
        AccessKeyId: keys.accessKeyId,
        SecretAccessKey: keys.secretAccessKey,
        SessionToken: keys.sessionToken,
        Expiration: keys.expiration && String(keys.expiration.toJSON()),
      },
    };
  } catch (error) {
    return failureOf(error as SdkError);
  }
}

console.log(JSON.stringify(await respond(await new Response(Deno.stdin.readable).json())));
Deno.exit(0);
