/** Reads the credentials, region and endpoint from the same places as the AWS CLI. */
import { type EndpointVariant, readEndpointVariant, requireS3Endpoint } from "./amazon_endpoints.ts";
import { type CredentialSource, findCredentials, requireHeaderText } from "./credential_source.ts";
import { readDialect } from "./store_dialect.ts";

export type AwsSettings = CredentialSource & StoreSettings;

interface StoreSettings {
  readonly region: string | undefined;
  /** The URL of an S3-compatible store, or undefined for Amazon S3. */
  readonly endpoint: string | undefined;
  /** Applies only if there is no `endpoint`. */
  readonly variant?: EndpointVariant;
  /** Whether the bucket goes in the host name or in the path. By default, the endpoint determines the style. */
  readonly addressing?: "virtual" | "path";
  /** Whether the store is Google Cloud Storage, whose conditional writes differ from Amazon's. */
  readonly isGoogle?: true;
  /** PEM text of CA certificates to trust in addition to the public CAs. */
  readonly authority: string | undefined;
}

export interface AwsSources {
  /** Returns the value of an environment variable. */
  readonly variable: (name: string) => string | undefined;
  /** Throws or returns undefined if the file is missing or unreadable. */
  readonly readFile: (path: string) => string | undefined;
  /** Whether keys may come from the EC2 instance metadata service. Default: false. */
  readonly allowsInstanceRole?: boolean;
}

/**
 * The settings in one section, with lowercase keys. Keys in an indented group are prefixed with the group's name, as in
 * `s3.endpoint_url`.
 */
type Section = ReadonlyMap<string, string>;

/** Throws if no source of credentials is configured. Makes no requests and runs no programs. */
export function readAwsSettings(sources: AwsSources): AwsSettings {
  const readFile = (path: string): string | undefined => {
    try {
      return sources.readFile(path);
    } catch {
      return undefined;
    }
  };
  // Treat an empty variable as unset, as shell scripts and container files commonly do. A shell keeps the
  // carriage returns of a file with Windows line endings.
  const given = (...names: string[]) =>
    names.map((name) => sources.variable(name)?.replace(/\r$/, "")).find((value) =>
      value !== undefined && value !== ""
    );
  const directory = `${given("HOME", "USERPROFILE") ?? "."}/.aws`;
  const read = (path: string) => readSections(readFile(path) ?? "");
  const profile = given("AWS_PROFILE", "AWS_DEFAULT_PROFILE") ?? "default";
  const keyFile = read(given("AWS_SHARED_CREDENTIALS_FILE") ?? `${directory}/credentials`);
  const config = read(given("AWS_CONFIG_FILE") ?? `${directory}/config`);
  const sectionsOf = (name: string) => [keyFile.get(name), config.get(`profile ${name}`) ?? config.get(name)];
  const [keys, rest] = sectionsOf(profile);
  const service = config.get(`services ${rest?.get("services")}`);
  const bundle = given("AWS_CA_BUNDLE") ?? rest?.get("ca_bundle");
  const authority = bundle === undefined ? undefined : readFile(bundle);
  if (bundle !== undefined && authority === undefined) {
    throw new Error(`Cannot read the CA bundle ${bundle}: no such file; check AWS_CA_BUNDLE`);
  }
  const endpoint = given("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ?? service?.get("s3.endpoint_url") ??
    rest?.get("endpoint_url");
  if (endpoint !== undefined && !(/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint))) {
    throw new Error(`the endpoint "${endpoint}" is not a URL; use the form https://HOST:PORT`);
  }
  const region = given("AWS_REGION", "AWS_DEFAULT_REGION") ?? rest?.get("region") ?? keys?.get("region");
  requireHeaderText("AWS_REGION", region);
  const variant = readEndpointVariant(given, rest);
  if (endpoint === undefined && region !== undefined) requireS3Endpoint(region, variant);
  const stsEndpoint = given("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL") ?? service?.get("sts.endpoint_url") ??
    rest?.get("endpoint_url");
  const { allowsInstanceRole = false } = sources;
  return {
    ...findCredentials({
      variable: given,
      readFile,
      profile,
      sectionsOf,
      region,
      stsEndpoint,
      variant,
      allowsInstanceRole,
    }),
    region,
    endpoint,
    variant,
    ...readDialect(given, endpoint),
    authority,
  };
}

function readSections(text: string): Map<string, Section> {
  const sections = new Map<string, Map<string, string>>();
  let section = new Map<string, string>();
  let group = "";
  for (const line of text.split(/\r?\n/)) {
    const name = /^\s*\[\s*(.+?)\s*\]/.exec(line)?.[1];
    if (name !== undefined) {
      section = sections.get(name) ?? new Map();
      sections.set(name, section);
      continue;
    }
    const [, indent = "", key = "", value = ""] = /^(\s*)([^#;=\s][^=]*?)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (key === "") continue;
    if (indent === "") group = value === "" ? `${key}.` : "";
    if (value !== "") section.set(((indent === "" ? "" : group) + key).toLowerCase(), value);
  }
  return sections;
}
