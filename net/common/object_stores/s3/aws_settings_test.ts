import assert from "node:assert/strict";
import { readAwsSettings } from "./aws_settings.ts";

const CREDENTIALS = `
[default]
aws_access_key_id = usual
aws_secret_access_key = a/b+c=
[backup]
AWS_ACCESS_KEY_ID=other
Aws_Secret_Access_Key=secret
aws_session_token=token==
`;
const CONFIG = `# comment
[default]
region = eu-central-1
[profile backup]
region = auto
ca_bundle = /etc/ca.pem
services = r2
s3 =
  addressing_style = virtual
role_arn = arn:unused
source_profile = backup
endpoint_url = http://everything.example
[services r2]
dynamodb =
  endpoint_url = http://wrong.example
s3 =
  endpoint_url = https://r2.example
`;

function read(variables: Readonly<Record<string, string>>) {
  const files: Readonly<Record<string, string>> = {
    "/home/a/.aws/credentials": CREDENTIALS,
    "/home/a/.aws/config": CONFIG,
    "/etc/ca.pem": "PEM",
  };
  const all: Readonly<Record<string, string>> = { HOME: "/home/a", ...variables };
  const settings = readAwsSettings({ variable: (name) => all[name], readFile: (path) => files[path] });
  assert.ok("accessKeyId" in settings);
  return settings;
}

Deno.test("readAwsSettings() reads the profile's credentials, region and endpoint", () => {
  assert.deepEqual(read({}), {
    accessKeyId: "usual",
    secretAccessKey: "a/b+c=",
    sessionToken: undefined,
    region: "eu-central-1",
    endpoint: undefined,
    variant: { isFips: false, isDualStack: false },
    authority: undefined,
  });
  assert.deepEqual(read({ AWS_PROFILE: "backup" }), {
    accessKeyId: "other",
    secretAccessKey: "secret",
    sessionToken: "token==",
    region: "auto",
    endpoint: "https://r2.example",
    variant: { isFips: false, isDualStack: false },
    authority: "PEM",
  });
});

Deno.test("readAwsSettings() prefers environment variables and never mixes keys from two sources", () => {
  const keys = { AWS_ACCESS_KEY_ID: "mine", AWS_SECRET_ACCESS_KEY: "own" };
  const rest = { AWS_REGION: "", AWS_DEFAULT_REGION: "us-west-1", AWS_ENDPOINT_URL: "http://127.0.0.1:9000" };
  const { accessKeyId, sessionToken, region, endpoint } = read({ AWS_PROFILE: "backup", ...keys, ...rest });
  assert.deepEqual(
    [accessKeyId, sessionToken, region, endpoint],
    ["mine", undefined, "us-west-1", "http://127.0.0.1:9000"],
  );
  assert.equal(read({ AWS_ACCESS_KEY_ID: "alone" }).accessKeyId, "usual");
});

Deno.test("readAwsSettings() ignores a profile's addressing style, and its role if it also has keys", () => {
  const { accessKeyId, addressing } = read({ AWS_PROFILE: "backup" });
  assert.deepEqual([accessKeyId, addressing], ["other", undefined]);
});

Deno.test("readAwsSettings() reports missing or invalid settings", () => {
  assert.throws(() => read({ AWS_PROFILE: "none" }), /no credentials were found.*under \[none\]/);
  assert.throws(() => read({ AWS_CA_BUNDLE: "/none.pem" }), /\/none\.pem: no such file; check AWS_CA_BUNDLE/);
  assert.throws(() => read({ AWS_ENDPOINT_URL: "localhost:9000" }), /"localhost:9000" is not a URL/);
});

Deno.test("readAwsSettings() ignores Windows line endings, and names a value that no header can hold", () => {
  const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "sécret€", AWS_SESSION_TOKEN: "token" };
  const variables = { ...keys, AWS_REGION: "eu-west-1", AWS_PROFILE: "" };
  const fromWindows = Object.entries(variables).map(([name, value]) => [name, `${value}\r`]);
  assert.deepEqual(read(Object.fromEntries(fromWindows)), read(variables));
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN", "AWS_REGION"]) {
    for (const value of ["hidden\nvalue", "hidden\rvalue", "“hidden”"]) {
      assert.throws(
        () => read({ ...variables, [name]: value }),
        ({ message }: Error) => message.includes(name) && !message.includes("hidden"),
      );
    }
  }
  assert.equal(read({ ...keys, AWS_SESSION_TOKEN: "token\n" }).sessionToken, "token\n");
});
