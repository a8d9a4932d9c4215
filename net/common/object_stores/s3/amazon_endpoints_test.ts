/** The expected hosts are the ones that botocore computes for the same settings. */
import assert from "node:assert/strict";
import { readAwsSettings } from "./aws_settings.ts";
import { objectUrl } from "./s3_requests.ts";

const FIPS = { AWS_USE_FIPS_ENDPOINT: "true" };
const DUAL_STACK = { AWS_USE_DUALSTACK_ENDPOINT: "true" };

/** Returns the hosts of the bucket `b` and of STS. */
function hosts(region: string, variables: Readonly<Record<string, string>> = {}, profile = ""): string {
  const role = { AWS_WEB_IDENTITY_TOKEN_FILE: "/token", AWS_ROLE_ARN: "arn" };
  const all: Readonly<Record<string, string>> = { ...role, AWS_REGION: region, ...variables };
  const settings = readAwsSettings({
    variable: (name) => all[name],
    readFile: (path) => path.endsWith("/config") ? `[default]\n${profile}` : undefined,
  });
  assert.ok("provider" in settings && settings.provider.kind === "web identity");
  return `${objectUrl({ ...settings, region }, "b", "x").host} ${new URL(settings.provider.role.url).host}`;
}

Deno.test("Amazon's endpoints follow the region's partition", () => {
  for (
    const [region, domain] of [
      ["eu-west-3", "amazonaws.com"],
      ["us-gov-west-1", "amazonaws.com"],
      ["cn-north-1", "amazonaws.com.cn"],
      ["eusc-de-east-1", "amazonaws.eu"],
      ["us-iso-east-1", "c2s.ic.gov"],
      ["us-isob-east-1", "sc2s.sgov.gov"],
    ] as const
  ) {
    assert.equal(hosts(region), `b.s3.${region}.${domain} sts.${region}.${domain}`);
  }
});

Deno.test("Amazon's endpoints follow the FIPS and dual-stack variables", () => {
  assert.equal(
    hosts("us-east-2", FIPS),
    "b.s3-fips.us-east-2.amazonaws.com sts-fips.us-east-2.amazonaws.com",
  );
  assert.equal(
    hosts("us-east-2", DUAL_STACK),
    "b.s3.dualstack.us-east-2.amazonaws.com sts.us-east-2.api.aws",
  );
  assert.equal(
    hosts("us-gov-west-1", FIPS),
    "b.s3-fips.us-gov-west-1.amazonaws.com sts.us-gov-west-1.amazonaws.com",
  );
  assert.equal(
    hosts("us-gov-west-1", { ...FIPS, ...DUAL_STACK }),
    "b.s3-fips.dualstack.us-gov-west-1.amazonaws.com sts-fips.us-gov-west-1.api.aws",
  );
  assert.equal(
    hosts("cn-north-1", DUAL_STACK),
    "b.s3.dualstack.cn-north-1.amazonaws.com.cn sts.cn-north-1.api.amazonwebservices.com.cn",
  );
});

Deno.test("a profile selects FIPS and dual-stack endpoints, unless a variable overrides it", () => {
  const profile = "use_fips_endpoint = True\nuse_dualstack_endpoint = true";
  assert.equal(
    hosts("us-east-2", {}, profile),
    "b.s3-fips.dualstack.us-east-2.amazonaws.com sts-fips.us-east-2.api.aws",
  );
  assert.equal(
    hosts("us-east-2", { AWS_USE_DUALSTACK_ENDPOINT: "false" }, profile),
    hosts("us-east-2", FIPS),
  );
});

Deno.test("an explicit endpoint is used as given, even with FIPS and dual-stack settings", () => {
  const variables = { ...FIPS, ...DUAL_STACK, AWS_ENDPOINT_URL: "https://store.example" };
  assert.equal(hosts("cn-north-1", variables), "store.example store.example");
});

Deno.test("readAwsSettings() rejects an endpoint setting that cannot take effect", () => {
  assert.throws(() => hosts("us-east-2", { AWS_USE_FIPS_ENDPOINT: "1" }), /AWS_USE_FIPS_ENDPOINT is "1"/);
  assert.throws(
    () => hosts("us-east-2", {}, "use_dualstack_endpoint = on"),
    /use_dualstack_endpoint is "on"/,
  );
  assert.throws(() => hosts("cn-north-1", FIPS), /no FIPS endpoint in the region cn-north-1/);
});
