/** Computes the endpoints of Amazon S3 and STS by the same rules as the AWS SDKs. */

export interface EndpointVariant {
  readonly isFips?: boolean;
  /** Whether the endpoint also has IPv6 addresses. */
  readonly isDualStack?: boolean;
}

interface Partition {
  /** The start of its regions' names. */
  readonly prefix: string;
  readonly domain: string;
  readonly dualStackDomain: string;
}

const STANDARD: Partition = { prefix: "", domain: "amazonaws.com", dualStackDomain: "api.aws" };
const CHINA: Partition = {
  prefix: "cn-",
  domain: "amazonaws.com.cn",
  dualStackDomain: "api.amazonwebservices.com.cn",
};
const OTHER_PARTITIONS: readonly Partition[] = [
  CHINA,
  { prefix: "eusc-", domain: "amazonaws.eu", dualStackDomain: "api.amazonwebservices.eu" },
  { prefix: "us-iso-", domain: "c2s.ic.gov", dualStackDomain: "api.aws.ic.gov" },
  { prefix: "us-isob-", domain: "sc2s.sgov.gov", dualStackDomain: "api.aws.scloud" },
  { prefix: "eu-isoe-", domain: "cloud.adc-e.uk", dualStackDomain: "api.cloud-aws.adc-e.uk" },
  { prefix: "us-isof-", domain: "csp.hci.ic.gov", dualStackDomain: "api.aws.hci.ic.gov" },
];

function partitionOf(region: string): Partition {
  return OTHER_PARTITIONS.find(({ prefix }) => region.startsWith(prefix)) ?? STANDARD;
}

/** A variable takes precedence over the profile's setting. */
export function readEndpointVariant(
  variable: (name: string) => string | undefined,
  profile: ReadonlyMap<string, string> | undefined,
): EndpointVariant {
  const isOn = (key: string): boolean => {
    const name = `AWS_${key.toUpperCase()}`;
    const value = variable(name) ?? profile?.get(key) ?? "false";
    if (/^(true|false)$/i.test(value)) return value.toLowerCase() === "true";
    const setting = variable(name) === undefined ? `the profile's ${key}` : name;
    throw new Error(`${setting} is "${value}"; set it to true or false`);
  };
  return { isFips: isOn("use_fips_endpoint"), isDualStack: isOn("use_dualstack_endpoint") };
}

export function requireS3Endpoint(region: string, { isFips }: EndpointVariant): void {
  if (!isFips || partitionOf(region) !== CHINA) return;
  throw new Error(`Amazon S3 has no FIPS endpoint in the region ${region}; set AWS_USE_FIPS_ENDPOINT=false`);
}

export function amazonS3Url(region: string, { isFips, isDualStack }: EndpointVariant = {}): string {
  const service = `${isFips ? "s3-fips" : "s3"}${isDualStack ? ".dualstack" : ""}`;
  return `https://${service}.${region}.${partitionOf(region).domain}`;
}

export function amazonStsUrl(region: string, { isFips, isDualStack }: EndpointVariant): string {
  const { domain, dualStackDomain } = partitionOf(region);
  // In GovCloud, the ordinary IPv4 endpoint is the FIPS endpoint.
  const hasFipsName = isFips && (isDualStack || !region.startsWith("us-gov-"));
  return `https://${hasFipsName ? "sts-fips" : "sts"}.${region}.${isDualStack ? dualStackDomain : domain}`;
}
