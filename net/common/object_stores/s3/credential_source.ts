/** Chooses the source of the AWS credentials from environment variables and profiles. Makes no requests. */
import { amazonStsUrl, type EndpointVariant } from "./amazon_endpoints.ts";

export interface AwsKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
}

/** Either the keys themselves, or a provider that issues temporary keys. */
export type CredentialSource = AwsKeys | { readonly provider: KeyProvider };

export type KeyProvider =
  | { readonly kind: "process"; readonly profile: string; readonly command: string }
  | { readonly kind: "container"; readonly url: string; readonly readToken: () => string | undefined }
  | { readonly kind: "instance"; readonly url: string }
  | { readonly kind: "web identity"; readonly role: Role; readonly readToken: () => string }
  | { readonly kind: "role"; readonly role: Role; readonly source: CredentialSource };

export interface Role {
  readonly arn: string;
  /** The URL of the Security Token Service (STS). */
  readonly url: string;
  readonly region: string;
  readonly sessionName: string;
  readonly externalId: string | undefined;
  readonly durationSeconds: string | undefined;
}

/** Returns a setting by name, or undefined if the setting is missing or empty. */
type Lookup = (name: string) => string | undefined;

interface CredentialSettings {
  readonly variable: Lookup;
  /** Returns undefined if the file is missing or unreadable. */
  readonly readFile: (path: string) => string | undefined;
  /** The name of the selected profile. */
  readonly profile: string;
  /** Returns a profile's sections: first from the credentials file, then from the config file. */
  readonly sectionsOf: (profile: string) => readonly (ReadonlyMap<string, string> | undefined)[];
  readonly region: string | undefined;
  readonly stsEndpoint: string | undefined;
  readonly variant: EndpointVariant;
  readonly allowsInstanceRole: boolean;
}

const INSTANCE_OPTION = "--archive-instance-role";
const ECS_ORIGIN = "http://169.254.170.2";
/** The hosts that may serve container credentials without TLS: loopback, and the ECS and EKS agents. */
const CONTAINER_HOST = /^(localhost|127(\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/;
const METADATA_ORIGINS: ReadonlyMap<string, string> = new Map([
  ["ipv4", "http://169.254.169.254"],
  ["ipv6", "http://[fd00:ec2::254]"],
]);

/**
 * Returns the first source that is configured. Throws if there is none, or if that source is configured
 * incorrectly. A broken source never falls back to the next one, which could have another identity.
 */
export function findCredentials(settings: CredentialSettings): CredentialSource {
  const { variable, profile } = settings;
  const local = keysIn(variable) ?? fromProfile(settings, profile, []);
  if (local !== undefined) return local;
  const [id, secret] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
  if ((variable(id) ?? variable(secret)) !== undefined) {
    throw new Error(`no credentials were found, because only one of ${id} and ${secret} is set; set both`);
  }
  const isMissing = profile !== "default" && settings.sectionsOf(profile).every((each) => each === undefined);
  const provider = isMissing ? undefined : webIdentityFromVariables(settings) ?? container(settings) ??
    (settings.allowsInstanceRole ? instance(settings) : undefined);
  if (provider !== undefined) return { provider };
  throw new Error(
    `no credentials were found; set ${id} and ${secret}, add them to ~/.aws/credentials under [${profile}], or ` +
      (isMissing
        ? "set AWS_PROFILE to a profile that exists"
        : `pass ${INSTANCE_OPTION} to use the role of this EC2 instance`),
  );
}

/** Returns a complete key pair. Keys from different places are never mixed. */
function keysIn(place: Lookup): AwsKeys | undefined {
  const [accessKeyId, secretAccessKey] = [place("AWS_ACCESS_KEY_ID"), place("AWS_SECRET_ACCESS_KEY")];
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  const sessionToken = place("AWS_SESSION_TOKEN");
  requireHeaderText("AWS_ACCESS_KEY_ID", accessKeyId);
  requireHeaderText("AWS_SESSION_TOKEN", sessionToken?.trim());
  return { accessKeyId, secretAccessKey, sessionToken };
}

/** The error from `fetch` for such a setting would quote the whole signed header. */
export function requireHeaderText(name: string, value = ""): void {
  if (!/[\0\r\n\u0100-\uffff]/.test(value)) return;
  throw new Error(`${name} contains a line break or another character that HTTP cannot send; remove it`);
}

function profileLookup({ sectionsOf }: CredentialSettings, profile: string): Lookup {
  return (name) => sectionsOf(profile).find((section) => section?.has(name))?.get(name);
}

/** @param chain the profiles that led to this profile through `source_profile` */
function fromProfile(
  settings: CredentialSettings,
  profile: string,
  chain: readonly string[],
): CredentialSource | undefined {
  const get = profileLookup(settings, profile);
  const keys = settings.sectionsOf(profile)
    .map((section) => keysIn((name) => section?.get(name.toLowerCase())))
    .find((each) => each !== undefined);
  // Unlike in the AWS CLI, keys take precedence over a role in the same profile. The role may lack access to
  // the archive.
  if (keys !== undefined) return keys;
  if (chain.includes(profile)) {
    throw new Error(`source_profile forms a loop (${[...chain, profile].join(", ")}); end it with keys`);
  }
  const arn = get("role_arn");
  if (arn !== undefined) return { provider: profileRole(settings, profile, arn, chain) };
  const command = get("credential_process");
  if (command !== undefined) return { provider: { kind: "process", profile, command } };
  if ((get("sso_session") ?? get("sso_start_url") ?? get("login_session")) === undefined) return undefined;
  throw needsSignIn(profile);
}

function needsSignIn(profile: string): Error {
  return new Error(
    `the profile ${profile} needs an interactive sign-in (SSO or MFA); use another profile that has ` +
      `"credential_process = aws configure export-credentials --profile ${profile}"`,
  );
}

function profileRole(
  settings: CredentialSettings,
  profile: string,
  arn: string,
  chain: readonly string[],
): KeyProvider {
  const get = profileLookup(settings, profile);
  if (get("mfa_serial") !== undefined) throw needsSignIn(profile);
  const role = roleOf(settings, arn, get);
  const names = ["source_profile", "credential_source", "web_identity_token_file"];
  const [name, ...others] = names.filter((each) => get(each) !== undefined);
  if (name === undefined || others.length > 0) {
    throw new Error(`the profile ${profile} has a role_arn, so it needs exactly one of ${names.join(", ")}`);
  }
  const value = get(name)!;
  if (name === "web_identity_token_file") return webIdentity(settings, role, value);
  const source = name === "source_profile"
    ? fromProfile(settings, value, [...chain, profile])
    : namedSource(settings, value);
  if (source !== undefined) return { kind: "role", role, source };
  throw new Error(`no credentials were found in "${name} = ${value}" of the profile ${profile}`);
}

function namedSource(settings: CredentialSettings, name: string): CredentialSource | undefined {
  switch (name.toLowerCase()) {
    case "environment":
      return keysIn(settings.variable);
    case "ecscontainer": {
      const provider = container(settings);
      return provider === undefined ? undefined : { provider };
    }
    case "ec2instancemetadata":
      if (settings.allowsInstanceRole) return { provider: instance(settings) };
      throw new Error(`"credential_source = ${name}" uses the instance role; pass ${INSTANCE_OPTION}`);
    default:
      throw new Error(
        `the credential_source "${name}" is unknown; use Environment, EcsContainer or Ec2InstanceMetadata`,
      );
  }
}

function roleOf(settings: CredentialSettings, arn: string, get: Lookup): Role {
  const { region = "us-east-1", stsEndpoint, variant } = settings;
  return {
    arn,
    url: httpUrl("the STS endpoint", stsEndpoint ?? amazonStsUrl(region, variant)).href,
    region,
    sessionName: get("role_session_name") ?? "walraft",
    externalId: get("external_id"),
    durationSeconds: get("duration_seconds"),
  };
}

function webIdentityFromVariables(settings: CredentialSettings): KeyProvider | undefined {
  const { variable } = settings;
  const [path, arn] = [variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN")];
  if (path === undefined) return undefined;
  if (arn === undefined) throw new Error("AWS_WEB_IDENTITY_TOKEN_FILE is set; also set AWS_ROLE_ARN");
  const get: Lookup = (name) => name === "role_session_name" ? variable("AWS_ROLE_SESSION_NAME") : undefined;
  return webIdentity(settings, roleOf(settings, arn, get), path);
}

function webIdentity(settings: CredentialSettings, role: Role, path: string): KeyProvider {
  return { kind: "web identity", role, readToken: () => readToken(settings, path) };
}

function container(settings: CredentialSettings): KeyProvider | undefined {
  const { variable } = settings;
  const path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  const name = `AWS_CONTAINER_CREDENTIALS_${path === undefined ? "FULL" : "RELATIVE"}_URI`;
  const text = path === undefined ? variable(name) : ECS_ORIGIN + path;
  if (text === undefined) return undefined;
  const url = httpUrl(name, text);
  if (url.protocol === "http:" && !CONTAINER_HOST.test(url.hostname)) {
    throw new Error(`${name} would fetch keys from ${url.host} unencrypted; use https or a loopback address`);
  }
  const file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  const token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  return {
    kind: "container",
    url: url.href,
    readToken: () => file === undefined ? token : readToken(settings, file),
  };
}

function instance(settings: CredentialSettings): KeyProvider {
  const { variable, profile } = settings;
  if (variable("AWS_EC2_METADATA_DISABLED")?.toLowerCase() === "true") {
    throw new Error(`${INSTANCE_OPTION} conflicts with AWS_EC2_METADATA_DISABLED=true; remove one of them`);
  }
  const get: Lookup = (name) =>
    variable(`AWS_${name.toUpperCase()}`) ?? profileLookup(settings, profile)(name);
  const mode = get("ec2_metadata_service_endpoint_mode") ?? "IPv4";
  const origin = get("ec2_metadata_service_endpoint") ?? METADATA_ORIGINS.get(mode.toLowerCase());
  if (origin === undefined) {
    throw new Error(`the metadata endpoint mode "${mode}" is unknown; use IPv4 or IPv6`);
  }
  return { kind: "instance", url: httpUrl("the metadata endpoint", origin).href.replace(/\/+$/, "") };
}

/** The platform replaces token files before they expire, so each refresh must read the file again. */
function readToken({ readFile }: CredentialSettings, path: string): string {
  const token = readFile(path)?.trim() ?? "";
  if (token === "") throw new Error(`the token file ${path} is missing, unreadable or empty`);
  return token;
}

function httpUrl(what: string, text: string): URL {
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
  throw new Error(`${what} "${text}" is not a URL; use the form https://HOST:PORT`);
}
