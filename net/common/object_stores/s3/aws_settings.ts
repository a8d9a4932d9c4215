/** Keys, region and endpoint, from where Amazon's own tools take them. */

export interface AwsSettings {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
  readonly region: string | undefined;
  /** URL of a store that is not Amazon's; undefined: Amazon's own. */
  readonly endpoint: string | undefined;
  /** Text of a PEM file: who signed the endpoint's certificate, beside the authorities that everybody knows. */
  readonly authority: string | undefined;
}

export interface AwsSources {
  /** A variable of the environment. */
  readonly variable: (name: string) => string | undefined;
  /** Throws, or gives undefined, when there is no such file, or the program may not read it. */
  readonly readFile: (path: string) => string | undefined;
}

/** Keys of a section; those of an indented group have its name in front: `s3.endpoint_url`. */
type Section = ReadonlyMap<string, string>;

/** Throws Error where there are no keys. What needs a program or a server to get them, such as SSO, is not asked. */
export function readAwsSettings(sources: AwsSources): AwsSettings {
  const readFile = (path: string): string | undefined => {
    try {
      return sources.readFile(path);
    } catch {
      return undefined;
    }
  };
  // An empty variable is how shells and container files leave something unset.
  const given = (...names: string[]) =>
    names.map(sources.variable).find((value) => value !== undefined && value !== "");
  const directory = `${given("HOME", "USERPROFILE") ?? "."}/.aws`;
  const read = (path: string) => readSections(readFile(path) ?? "");
  const profile = given("AWS_PROFILE", "AWS_DEFAULT_PROFILE") ?? "default";
  const keys = read(given("AWS_SHARED_CREDENTIALS_FILE") ?? `${directory}/credentials`).get(profile);
  const config = read(given("AWS_CONFIG_FILE") ?? `${directory}/config`);
  const rest = config.get(`profile ${profile}`) ?? config.get(profile);
  const service = config.get(`services ${rest?.get("services")}`);
  const bundle = given("AWS_CA_BUNDLE") ?? rest?.get("ca_bundle");
  const authority = bundle === undefined ? undefined : readFile(bundle);
  if (bundle !== undefined && authority === undefined) {
    throw new Error(`Cannot read ${bundle}, which AWS_CA_BUNDLE names: there is no such file`);
  }
  const endpoint = given("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ?? service?.get("s3.endpoint_url") ??
    rest?.get("endpoint_url");
  if (endpoint !== undefined && !(/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint))) {
    throw new Error(`the endpoint "${endpoint}" is no URL; write it as https://HOST:PORT`);
  }
  return {
    ...findKeys(given, [keys, rest], profile),
    region: given("AWS_REGION", "AWS_DEFAULT_REGION") ?? rest?.get("region") ?? keys?.get("region"),
    endpoint,
    authority,
  };
}

/** Both keys come from one place. */
function findKeys(
  given: (name: string) => string | undefined,
  sections: readonly (Section | undefined)[],
  profile: string,
): Pick<AwsSettings, "accessKeyId" | "secretAccessKey" | "sessionToken"> {
  const places = [given, ...sections.map((section) => (name: string) => section?.get(name.toLowerCase()))];
  for (const place of places) {
    const [accessKeyId, secretAccessKey] = [place("AWS_ACCESS_KEY_ID"), place("AWS_SECRET_ACCESS_KEY")];
    if (accessKeyId === undefined || secretAccessKey === undefined) continue;
    return { accessKeyId, secretAccessKey, sessionToken: place("AWS_SESSION_TOKEN") };
  }
  throw new Error(
    `there are no keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them into ~/.aws/credentials below ` +
      `[${profile}]`,
  );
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
    if (value !== "") section.set((indent === "" ? "" : group) + key, value);
  }
  return sections;
}
