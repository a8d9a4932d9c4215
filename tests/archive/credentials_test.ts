/** Runs nodes and `walraft restore` with temporary AWS credentials. */
import assert from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { MockAws } from "../support/mock_aws.ts";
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

Deno.test({
  name: "a node and restore use the instance role to assume a role in MinIO, and bypass HTTP_PROXY for it",
  ignore: isMinioMissing,
  async fn() {
    using minio = await Minio.start();
    using directory = temporaryDirectory();
    await using aws = new MockAws();
    await using proxy = new MockAws();
    const { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: SecretAccessKey } = minio.environment;
    aws.override = ({ path }) =>
      path.endsWith("/archiver") ? Response.json({ AccessKeyId, SecretAccessKey }) : undefined;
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
