/**
 * Emulates the manifest from `walraft service --kubernetes` by starting three local processes with the
 * arguments in the manifest.
 */
import assert from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { selfCommand } from "../../net/cli/self_command.ts";
import { freePorts } from "../support/free_ports.ts";
import { createSecrets, expand, mountSecrets, type PodSpec, print } from "./kubernetes_pods.ts";
import { eventually, PRESENT_PROGRAM, STABLE_LEADER } from "./process_cluster.ts";

const READY_MS_MAX = 60_000;
const TOKEN = "t".repeat(32);

/** Returns the environment variables of pod `i`. */
function variablesOf({ containers: [{ env }] }: PodSpec, i: number): Record<string, string> {
  const fields: Record<string, string> = { "metadata.name": `walraft-${i}`, "metadata.namespace": "shop" };
  return Object.fromEntries(env.map(({ name, valueFrom }) => [name, fields[valueFrom.fieldRef.fieldPath]!]));
}

/**
 * Returns the arguments of pod `i`, replacing host names with loopback addresses and volumes with local
 * directories.
 */
function argumentsOf(spec: PodSpec, i: number, directory: string): string[] {
  const [{ args, volumeMounts }] = spec.containers;
  return args.map((arg) => {
    const text = expand(arg, variablesOf(spec, i))
      .replace("=0.0.0.0:", `=127.0.0.${i + 2}:`)
      .replace(/walraft-(\d)\.walraft\.shop\.svc/g, (_, n) => `127.0.0.${Number(n) + 2}`);
    const mount = volumeMounts.find(({ mountPath }) => text.includes(`=${mountPath}/`));
    const place = mount?.name === "data" ? `${directory}/data-${i}` : `${directory}/${mount?.name}`;
    return mount === undefined ? text : text.replace(mount.mountPath, place);
  });
}

/** Adds a fourth pod, and removes it as the manual describes. */
async function scaleUpAndDown(url: string, startPod: (i: number) => Deno.ChildProcess): Promise<void> {
  const walraft = (...words: string[]) => print([...words, "--url", url, "--token", TOKEN]);
  const run = async (whileRunning?: () => Promise<void>): Promise<number> => {
    const pod = startPod(3);
    const timer = setTimeout(() => pod.kill("SIGKILL"), READY_MS_MAX);
    try {
      await whileRunning?.();
      return (await pod.status).code;
    } finally {
      clearTimeout(timer);
      await pod.stdin.close().catch(() => {});
    }
  };
  const remove = async () => {
    await eventually("walraft-3 is a voter", async () => /walraft-3 .*voter/.test(await walraft("status")));
    await walraft("member", "walraft-3", "--remove");
  };
  assert.equal(await run(remove), 1);
  // Kubernetes restarts the pod until the StatefulSet is scaled down.
  assert.equal(await run(), 1);
  assert.doesNotMatch(await walraft("status", "--check"), /walraft-3/);
}

async function bootstrapCluster(
  directory: string,
  words: readonly string[],
  authority?: string,
): Promise<void> {
  const [http, raft] = [freePorts(1), freePorts(1)];
  const ports = ["--http", `0.0.0.0:${http}`, "--raft", `0.0.0.0:${raft}`];
  const manifest = await print(["service", "--kubernetes", ...ports, ...words]);
  await createSecrets(manifest, `${directory}/secrets`);
  const { spec: { replicas, template } } = parseAllDocuments(manifest).map((document) => document.toJS())
    .find(({ kind }) => kind === "StatefulSet");
  const spec: PodSpec = template.spec;
  await mountSecrets(spec, `${directory}/secrets`, directory);
  const [program = "", ...own] = selfCommand({}, Deno.execPath(), PRESENT_PROGRAM);
  const startPod = (i: number) => {
    const env = variablesOf(spec, i);
    const args = [...own, ...argumentsOf(spec, i, directory), "--exit-with-parent", STABLE_LEADER];
    return new Deno.Command(program, { args, env, stdin: "piped", stdout: "null", stderr: "null" }).spawn();
  };
  const pods = Array.from({ length: replicas }, (_, i) => startPod(i));
  using client = Deno.createHttpClient(authority === undefined ? {} : { caCerts: [authority] });
  try {
    const { path, scheme } = spec.containers[0].readinessProbe.httpGet;
    const urls = pods.map((_, i) => `${scheme.toLowerCase()}://127.0.0.${i + 2}:${http}`);
    for (const url of urls) {
      await eventually(`${url} is ready`, async () => {
        const response = await fetch(url + path, { client });
        await response.text();
        return response.ok;
      });
    }
    const headers = { authorization: `Bearer ${TOKEN}` };
    const { members } = await (await fetch(`${urls[0]}/v1/cluster`, { client, headers })).json();
    const addresses: string[] = members.map((member: { http_address: string }) => member.http_address);
    assert.deepEqual(addresses.sort(), urls.map((url) => new URL(url).host));
    // With certificates, a fourth pod would need changes to the manifest.
    if (authority === undefined) await scaleUpAndDown(urls[0]!, startPod);
  } finally {
    for (const pod of pods) pod.kill("SIGTERM");
    assert.deepEqual(await Promise.all(pods.map(async (pod) => (await pod.status).code)), pods.map(() => 0));
    for (const pod of pods) await pod.stdin.close().catch(() => {});
  }
}

Deno.test(
  "the manifest's pods form one cluster",
  { ignore: Deno.build.os !== "linux" },
  async (test) => {
    const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
    const [token, secret, certificates] = [
      `${directory}/token`,
      `${directory}/it's a secret`,
      `${directory}/certificates`,
    ];
    await Deno.writeTextFile(token, TOKEN);
    await Deno.writeTextFile(secret, "s".repeat(32));
    try {
      await test.step("with a secret, and scaled up and down", () => {
        const words = ["--token-file", token, "--cluster-secret-file", secret, "--insecure", "http"];
        return bootstrapCluster(`${directory}/1`, words);
      });
      await test.step("with certificates", async () => {
        for (const i of [0, 1, 2]) {
          await print([
            "certs",
            certificates,
            `walraft-${i}`,
            "--host",
            `127.0.0.${i + 2}`,
          ]);
        }
        const authority = await Deno.readTextFile(`${certificates}/ca.pem`);
        await bootstrapCluster(
          `${directory}/2`,
          ["--token-file", token, "--raft-tls", certificates],
          authority,
        );
      });
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  },
);
