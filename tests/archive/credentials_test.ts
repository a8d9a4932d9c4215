/** Runs nodes and `walraft restore` with temporary AWS credentials. */
import assert from "node:assert/strict";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import { readAwsSettings } from "../../net/common/object_stores/s3/aws_settings.ts";
import { fetchKeys } from "../../net/common/object_stores/s3/temporary_keys.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { TestAuthority } from "../support/certificates.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { MockAws } from "../support/mock_aws.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import {
  addItem,
  archived,
  clientOf,
  items,
  restore,
  storeAt,
  temporaryDirectory,
} from "./restore_command.ts";

Deno.test("S3Store refreshes temporary keys that the store rejects, and reports a failing provider", async () => {
  await using aws = new MockAws();
  const environment = { ...aws.environment, AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container` };
  aws.revoked.add("key1");
  assert.equal(await storeAt("s3://bucket", environment).get("x"), undefined);
  assert.deepEqual(
    aws.bucketRequests.map(({ signer, headers }) => [signer, headers.get("x-amz-security-token")]),
    [["key1", "token1"], ["key2", "token2"]],
  );
  aws.override = () => new Response(null, { status: 403 });
  await assert.rejects(storeAt("s3://bucket", environment).get("x"), {
    code: "archive_failed",
    message: /^Cannot read x from s3:\/\/bucket: the container credentials endpoint .* returned 403$/,
  });
});

Deno.test("STS and the container endpoint are trusted only with AWS_CA_BUNDLE", async () => {
  using authority = await TestAuthority.create();
  const files = await authority.sign("aws");
  const [cert, key] = [Deno.readTextFileSync(files.certificate), Deno.readTextFileSync(files.key)];
  await using aws = new MockAws(Date.now, { cert, key });
  for (
    const source of [
      { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container` },
      { AWS_WEB_IDENTITY_TOKEN_FILE: "/token", AWS_ROLE_ARN: "arn:a" },
    ]
  ) {
    const read = (more: object) => {
      const variables: Record<string, string> = { ...aws.environment, ...source, ...more };
      const sources = {
        variable: (name: string) => variables[name],
        readFile: (path: string) => ({ "/token": "token", "/ca": authority.text })[path],
      };
      return { sources, settings: readAwsSettings(sources) };
    };
    const deps = { clock: new ManualClock(), random: new SeededRandom(1) };
    await assert.rejects(fetchKeys(read({}).settings, deps), /certificate/i);
    const store = openStore("s3://bucket", deps, read({ AWS_CA_BUNDLE: "/ca" }).sources);
    assert.equal(await store.get("x"), undefined);
  }
  assert.equal(aws.requests.length, 2);
});

Deno.test("settings that only the AWS SDK knows never make it contact the metadata service", async () => {
  using directory = temporaryDirectory();
  await using aws = new MockAws();
  const config = `${directory.path}/config`;
  Deno.writeTextFileSync(config, "[default]\ndefaults_mode = auto\n");
  const environment = {
    ...aws.environment,
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container`,
    AWS_ACCESS_KEY_ID: "",
    AWS_SECRET_ACCESS_KEY: "",
    AWS_SHARED_CREDENTIALS_FILE: `${directory.path}/none`,
    AWS_CONFIG_FILE: config,
    AWS_DEFAULTS_MODE: "auto",
    AWS_WEB_IDENTITY_TOKEN_FILE: config,
    AWS_ROLE_ARN: "arn:a",
  };
  await using _ = await ProcessCluster.start(1, ["--archive", "s3://bucket"], undefined, environment);
  await eventually("the node signs a request", () => Promise.resolve(aws.bucketRequests.length > 0));
  assert.deepEqual(aws.requests.map(({ path }) => path), ["/sts"]);
});

Deno.test({
  name: "a node and restore use the instance role to assume a role in MinIO, and bypass HTTP_PROXY for it",
  ignore: isMinioMissing,
  async fn() {
    using minio = await Minio.start();
    using directory = temporaryDirectory();
    await using aws = new MockAws();
    await using proxy = new MockAws();
    const { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: SecretAccessKey } = minio.environment;
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    aws.override = ({ path }) =>
      path.endsWith("/archiver")
        ? Response.json({ AccessKeyId, SecretAccessKey, Token: "", Expiration })
        : undefined;
    const config = `${directory.path}/config`;
    Deno.writeTextFileSync(
      config,
      "[profile role]\nrole_arn = arn:aws:iam::1:role/a\ncredential_source = Ec2InstanceMetadata\n",
    );
    const endpoint = minio.environment.AWS_ENDPOINT_URL_S3!;
    const environment = {
      ...minio.environment,
      AWS_ACCESS_KEY_ID: "",
      AWS_SECRET_ACCESS_KEY: "",
      AWS_SHARED_CREDENTIALS_FILE: `${directory.path}/none`,
      AWS_CONFIG_FILE: config,
      AWS_PROFILE: "role",
      AWS_ENDPOINT_URL_STS: endpoint,
      AWS_EC2_METADATA_DISABLED: "",
      // The host name differs from MinIO's, so that NO_PROXY does not apply.
      AWS_EC2_METADATA_SERVICE_ENDPOINT: aws.url.replace("127.0.0.1", "localhost"),
      HTTP_PROXY: proxy.url,
      NO_PROXY: "127.0.0.1",
    };
    const flags = ["--archive", minio.url, "--archive-every", "1s", "--archive-instance-role"];
    await using cluster = await ProcessCluster.start(1, flags, undefined, environment);
    const client = clientOf(cluster);
    await addItem(client, "shop", "kept");
    await archived(client, storeAt(minio.url, minio.environment));
    assert.equal(proxy.requests.length, 0);

    const words = ["copy", `${minio.url}/shop`];
    const rejected = await restore(cluster, words, environment);
    assert.match(rejected.err, /pass --archive-instance-role/);
    const restored = await restore(cluster, [...words, "--archive-instance-role"], environment);
    assert.equal(restored.code, 0, restored.err);
    assert.deepEqual(await items(client, "copy"), ["kept"]);
  },
});
