import assert from "node:assert/strict";
import { freePorts } from "../../../../tests/support/free_ports.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { MockAws } from "../../../../tests/support/mock_aws.ts";
import { readAwsSettings } from "./aws_settings.ts";
import { isTransientFailure, KeyCache } from "./key_cache.ts";

const MINUTE_MS = 60_000;
const BASE_KEYS = "aws_access_key_id = base\naws_secret_access_key = hidden\n";

function setUp() {
  // The SDK compares expiration times with the real clock.
  const clock = new ManualClock(Math.floor(Date.now() / 1_000) * 1_000);
  const aws = new MockAws(() => clock.wallMs());
  const files: Record<string, string> = { "/token": "first\n" };
  const container = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container` };
  const logged: [string, Record<string, unknown>][] = [];
  const events = { event: (name: string, facts: Record<string, unknown>) => void logged.push([name, facts]) };
  const open = (variables: Record<string, string>, config = "", allowsInstanceRole = false) => {
    const all: Record<string, string> = { ...aws.environment, AWS_CONFIG_FILE: "/config", ...variables };
    const readFile = (path: string) => path === "/config" ? `[default]\n${config}` : files[path];
    const read = () => readAwsSettings({ variable: (name) => all[name], readFile, allowsInstanceRole });
    return new KeyCache(read(), read, { clock, events });
  };
  return {
    clock,
    aws,
    files,
    container,
    open,
    logged,
    [Symbol.asyncDispose]: () => aws[Symbol.asyncDispose](),
  };
}

const idOf = async (cache: KeyCache) => (await cache.current()).accessKeyId;
/** Waits for a background refresh. Replacing keys that are not current starts no refresh of its own. */
const settle = (cache: KeyCache) => cache.replace({ accessKeyId: "", secretAccessKey: "", sessionToken: "" });
const printing = (value: unknown) => `credential_process = echo '${JSON.stringify(value)}'`;

Deno.test("KeyCache refreshes keys early, and keeps the old keys while refreshes fail", async () => {
  await using fixture = setUp();
  const { clock, aws, container, open, logged } = fixture;
  const cache = open(container);
  const expires = new Date(clock.wallMs() + 60 * MINUTE_MS).toISOString();
  assert.deepEqual(await Promise.all([idOf(cache), idOf(cache)]), ["key1", "key1"]);
  const after = async (ms: number) => {
    clock.advance(ms);
    const id = await idOf(cache);
    await settle(cache);
    return [id, aws.requests.length];
  };
  assert.deepEqual(await after(44 * MINUTE_MS), ["key1", 1]);
  aws.override = () => new Response(null, { status: 500 });
  assert.deepEqual(await after(MINUTE_MS), ["key1", 2]);
  assert.deepEqual(await after(9_999), ["key1", 2]);
  assert.deepEqual(await after(1), ["key1", 3]);
  assert.deepEqual(logged.map(([name, facts]) => [name, facts.expires]), [[
    "archive_credentials_failed",
    expires,
  ]]);
  assert.match(String(logged[0]?.[1].error), /container credentials endpoint.*500/);
  aws.override = () => undefined;
  assert.deepEqual(await after(10_000), ["key1", 4]);
  assert.deepEqual(await after(10_000), ["key2", 4]);
  assert.deepEqual(logged.slice(1), [["archive_credentials_refreshed", {}]]);
  aws.override = () => new Response(null, { status: 500 });
  await assert.rejects(after(60 * MINUTE_MS), isTransientFailure);
  aws.override = () => undefined;
  assert.deepEqual(await after(0), ["key3", 6]);
});

Deno.test("KeyCache limits the refreshes after permanent failures and rejected keys", async () => {
  await using fixture = setUp();
  const { clock, aws, container, open } = fixture;
  const cache = open(container);
  aws.override = () => Response.json({ Code: "Denied", Message: "no such role" }, { status: 403 });
  for (let count = 0; count < 2; count++) {
    await assert.rejects(cache.current(), /403 Denied \(no such role\)/);
  }
  assert.equal(aws.requests.length, 1);
  aws.override = () => undefined;
  clock.advance(10_000);
  const first = await cache.current();
  assert.deepEqual(await Promise.all([cache.replace(first), cache.replace(first)]), [true, true]);
  assert.equal(await cache.replace(await cache.current()), false);
  assert.equal(await idOf(cache), "key2");
});

Deno.test("KeyCache rereads the token file for web identity and container credentials", async () => {
  await using fixture = setUp();
  const { clock, aws, files, container, open } = fixture;
  const caches = [
    open({ AWS_WEB_IDENTITY_TOKEN_FILE: "/token", AWS_ROLE_ARN: "arn:a", AWS_ROLE_SESSION_NAME: "pod" }),
    open({}, "role_arn = arn:b\nweb_identity_token_file = /token"),
    open({ ...container, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: "/token" }),
  ];
  for (const cache of caches) await cache.current();
  files["/token"] = "a+b";
  clock.advance(60 * MINUTE_MS);
  for (const cache of caches) await cache.current();
  assert.deepEqual(aws.requests[0]?.form, {
    Action: "AssumeRoleWithWebIdentity",
    Version: "2011-06-15",
    RoleArn: "arn:a",
    RoleSessionName: "pod",
    WebIdentityToken: "first",
  });
  const tokens = aws.requests.map(({ form, headers }) =>
    headers.get("authorization") ?? form.WebIdentityToken
  );
  assert.deepEqual(tokens, ["first", "first", "first", "a+b", "a+b", "a+b"]);
});

Deno.test("KeyCache assumes a chain of roles, each with the keys of its source", async () => {
  await using fixture = setUp();
  const { aws, container, open } = fixture;
  const chain = "role_arn = arn:outer\nsource_profile = inner\nexternal_id = x\nduration_seconds = 900\n" +
    `[profile inner]\nrole_arn = arn:inner\nsource_profile = inner2\n[profile inner2]\n${BASE_KEYS}`;
  assert.equal((await open({ AWS_REGION: "eu-west-3" }, chain).current()).sessionToken, "token2");
  const { form, headers } = aws.requests[1]!;
  assert.deepEqual([form.Action, form.ExternalId, form.DurationSeconds], ["AssumeRole", "x", "900"]);
  assert.equal(headers.get("x-amz-security-token"), "token1");
  assert.match(headers.get("authorization")!, /\/eu-west-3\/sts\//);
  await open(container, "role_arn = arn:ecs\ncredential_source = EcsContainer").current();
  await open({}, "role_arn = arn:ec2\ncredential_source = Ec2InstanceMetadata", true).current();
  assert.deepEqual(
    aws.requests.filter(({ path }) => path === "/sts").map(({ form, signer }) => `${form.RoleArn} ${signer}`),
    ["arn:inner base", "arn:outer key1", "arn:ecs key3", "arn:ec2 key5"],
  );
});

Deno.test("KeyCache uses the instance role only if it is allowed and no other source is configured", async () => {
  await using fixture = setUp();
  const { aws, open } = fixture;
  assert.throws(() => open({}), /no credentials were found.*pass --archive-instance-role/);
  assert.throws(
    () => open({}, "role_arn = a\ncredential_source = Ec2InstanceMetadata"),
    /pass --archive-inst/,
  );
  const behind =
    "[b]\nrole_arn = b\nsource_profile = c\n[c]\nrole_arn = c\ncredential_source = Ec2InstanceMetadata";
  assert.throws(() => open({}, `role_arn = a\nsource_profile = b\n${behind}`), /pass --archive-inst/);
  assert.throws(() => open({ AWS_EC2_METADATA_DISABLED: "true" }, "", true), /conflicts with/);
  assert.throws(() => open({ AWS_PROFILE: "typo" }, "", true), /a profile that exists/);
  assert.throws(() => open({ AWS_ACCESS_KEY_ID: "alone" }, "", true), /set both/);
  assert.equal(await idOf(open({}, BASE_KEYS, true)), "base");
  await assert.rejects(open({}, "credential_process = exit 3", true).current(), /exited with code 3/);
  assert.equal(aws.requests.length, 0);
  assert.equal(await idOf(open({}, "", true)), "key1");
  assert.equal(aws.requests.at(-1)?.path, "/latest/meta-data/iam/security-credentials/archiver");
  aws.override = ({ method }) => method === "GET" ? new Response(null, { status: 404 }) : undefined;
  await assert.rejects(open({}, "", true).current(), /attach an instance profile/);
  aws.override = () => new Response(null, { status: 403 });
  await assert.rejects(open({}, "", true).current(), /issued no session token.*hop limit/);
  assert.equal(aws.requests.at(-1)?.method, "PUT", "version 1 of the metadata protocol is never used");
});

Deno.test("KeyCache runs credential_process, and reports its failures without its output", async () => {
  await using fixture = setUp();
  const { clock, open } = fixture;
  const keys = { Version: 1, AccessKeyId: "printed", SecretAccessKey: "hidden" };
  assert.equal(await idOf(open({}, printing(keys))), "printed");
  const cases: readonly [string, RegExp][] = [
    [printing({ ...keys, Version: 2 }), /lacks a valid Version/],
    [printing({ ...keys, AccessKeyId: undefined, Expiration: "soon" }), /valid AccessKeyId, Expiration/],
    [printing({ ...keys, Expiration: "2020-01-01T00:00:00Z" }), /expired at 2020.*clock/],
    ["credential_process = echo hidden", /not JSON/],
    ["credential_process = echo hidden; echo sign in >&2; read line", /exited with code 1 \(sign in\)/],
    ["credential_process = head -c 70000 /dev/zero", /more than 65536 bytes/],
  ];
  for (const [config, pattern] of cases) {
    await assert.rejects(open({}, config).current(), ({ message }: Error) => {
      assert.match(message, pattern);
      return !message.includes("hidden");
    });
  }
  const hanging = open({}, "credential_process = exec sleep 600").current();
  clock.advance(MINUTE_MS);
  await assert.rejects(hanging, /credential_process of the profile default.*timed out after 60 s/);
});

Deno.test("KeyCache reports invalid role settings and responses", async () => {
  await using fixture = setUp();
  const { aws, container, open } = fixture;
  const cases: readonly [string, RegExp][] = [
    ["role_arn = a", /exactly one of source_profile/],
    ["role_arn = a\nsource_profile = b\ncredential_source = Environment", /exactly one of/],
    ["role_arn = a\nsource_profile = b", /no credentials were found in "source_profile = b"/],
    ["role_arn = a\nsource_profile = b\n[b]\nrole_arn = b\nsource_profile = default", /default, b, default/],
    ["role_arn = a\ncredential_source = Lambda", /"Lambda" is unknown/],
    ["role_arn = a\nmfa_serial = 1", /export-credentials/],
    ["sso_session = work", /export-credentials/],
  ];
  for (const [config, pattern] of cases) assert.throws(() => open(container, config), pattern);
  assert.throws(() => open({ AWS_WEB_IDENTITY_TOKEN_FILE: "/token" }), /also set AWS_ROLE_ARN/);
  // This spelling of the mock's address is not in the list of hosts that may be used without TLS.
  const unlisted = aws.url.replace("127.0.0.1", "[::ffff:127.0.0.1]");
  assert.throws(() => open({ AWS_CONTAINER_CREDENTIALS_FULL_URI: unlisted }), /unencrypted/);
  const identity = (path: string) => open({ AWS_WEB_IDENTITY_TOKEN_FILE: path, AWS_ROLE_ARN: "a" }).current();
  await assert.rejects(identity("/none"), /token file \/none is missing/);
  aws.override = () => MockAws.stsError(403, "AccessDenied", "Not authorized");
  await assert.rejects(identity("/token"), /\(role a\).*403 AccessDenied \(Not authorized\)/);
  aws.override = () => MockAws.stsError(400, "Throttling", "Rate exceeded");
  await assert.rejects(identity("/token"), isTransientFailure);
  aws.override = () => Response.redirect(`${aws.url}/elsewhere`);
  await assert.rejects(open(container).current(), /returned 302/);
  aws.override = () => Response.json({ AccessKeyId: "alone" });
  for (const cache of [open(container), open({}, "", true)]) {
    await assert.rejects(cache.current(), { message: /lacks valid keys/, isTransient: false });
  }
  aws.override = () => new Response("hidden");
  await assert.rejects(open(container).current(), /credentials: its output is not JSON$/);
  await assert.rejects(identity("/token"), ({ message }: Error) => !message.includes("hidden"));
});

Deno.test("KeyCache reports an unreachable provider as a transient failure, and tries no other", async () => {
  await using fixture = setUp();
  const { aws, open } = fixture;
  const closed = `http://127.0.0.1:${freePorts(1)}`;
  for (
    const variables of [
      { AWS_CONTAINER_CREDENTIALS_FULL_URI: closed },
      { AWS_EC2_METADATA_SERVICE_ENDPOINT: closed },
      { AWS_WEB_IDENTITY_TOKEN_FILE: "/token", AWS_ROLE_ARN: "a", AWS_ENDPOINT_URL_STS: closed },
    ]
  ) await assert.rejects(open(variables, "", true).current(), isTransientFailure);
  assert.equal(aws.requests.length, 0);
});
