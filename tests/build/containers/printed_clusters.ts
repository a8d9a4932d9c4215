/**
 * Follows the files that `walraft service` prints and checks the resulting cluster. `containers_soak.ts` runs
 * this program in private namespaces, in an empty directory. The namespaces end when the program exits.
 *
 * Arguments: `docker` or `kubernetes`, and the directory that contains the executable.
 */
import assert from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { createSecrets, expand, mountSecrets, type PodSpec, print } from "../../cluster/kubernetes_pods.ts";
import { eventually } from "../../cluster/process_cluster.ts";
import {
  buildImage,
  commandOf,
  type Container,
  createNetwork,
  type Image,
  publish,
  shell,
  startContainer,
} from "./container_runtime.ts";

const TOKEN = "t".repeat(32);
const MYSQL = "--listen mysql=0.0.0.0:3306";
const MACHINES = [1, 2, 3];

const walraft = (line: string): Promise<string> => print(line.trim().split(/\s+/));

/** Runs the commands in a file's header, and returns the arguments of each `docker` command. */
async function runHeader(file: string): Promise<string[][]> {
  const lines = [...file.matchAll(/^# {3}(.*)$/gm)].map(([, line]) => line);
  const output = await shell(`docker() { printf '%s\\t' "$@"; echo; }\n${lines.join("\n")}`);
  return output.trim().split("\n").map((line) => line.trim().split("\t"));
}

/** Interprets the options of `docker run`. */
async function containerOf(words: readonly string[], machine: number, image: Image): Promise<Container> {
  const mounts: Container["mounts"][number][] = [];
  const ports: [number, number][] = [];
  let usesHostNetwork = false;
  for (let i = 1; i < words.length - 1; i += 2) {
    const [source = "", target = "", mode] = words[i + 1]!.split(":");
    if (words[i] === "--publish") ports.push([Number(source), Number(target)]);
    else if (words[i] === "--network" && source === "host") usesHostNetwork = true;
    else if (words[i] !== "--stop-timeout") {
      assert.equal(words[i], "--volume");
      const path = source.startsWith("/") ? source : `${Deno.cwd()}/${source}-${machine}`;
      // A new named volume is a copy of the image's directory, including its owner.
      if (path !== source) await shell('cp -a "$@"', image.root + target, path);
      mounts.push({ source: path, target, isReadOnly: mode === "ro" });
    }
  }
  return { machine, mounts, published: usesHostNetwork ? undefined : ports };
}

/** The first node has the options from the manual. The others also advertise an address and use published ports. */
async function docker(context: string): Promise<void> {
  const nodes: Deno.ChildProcess[] = [];
  let image: Image | undefined;
  for (const i of MACHINES) {
    await walraft(`certs certs node-${i} --host 10.0.0.${i}`);
    await shell('chmod -R go= "$1"', `certs/node-${i}`);
    const file = await walraft(`service --container --http 0.0.0.0:4001 --raft 0.0.0.0:7001 --token-file token
      --raft-tls certs/node-${i} --tls-cert certs/node-${i}/cert.pem --tls-key certs/node-${i}/key.pem
      --join 10.0.0.1:7001 10.0.0.2:7001 10.0.0.3:7001 --readers 1 --archive archive
      ${MYSQL} --advertise mysql=10.0.0.${i}:3306 ${i === 1 ? "" : `--advertise-raft 10.0.0.${i}:7001`}`);
    // The three images differ only in CMD, so one build is enough.
    image ??= await buildImage(file, context, `${Deno.cwd()}/image`);
    const [, run] = await runHeader(file);
    const container = await containerOf(run!, i, image);
    nodes.push(await startContainer(image, { ...container, args: commandOf(file) }));
  }
  await checkCluster(MACHINES.map((i) => `10.0.0.${i}`), "10.0.0.2", nodes);
}

async function kubernetes(context: string): Promise<void> {
  const hosts = MACHINES.map((i) => `walraft-${i - 1}.walraft.shop.svc`);
  for (const [i, host] of hosts.entries()) {
    await walraft(`certs certs walraft-${i} --host ${host} --host walraft-client`);
  }
  const manifest = await walraft(
    `service --kubernetes --token-file token --raft-tls certs --readers 1 ${MYSQL}`,
  );
  const image = await buildImage(await walraft("service --container"), context, `${Deno.cwd()}/image`);
  const documents = parseAllDocuments(manifest).map((document) => document.toJS());
  const { spec, spec: { securityContext: { runAsUser, runAsGroup, fsGroup } } } =
    documents.at(-1).spec.template;
  const [{ args, ports, volumeMounts }] = (spec as PodSpec).containers;
  assert.ok(image.enter.includes(`--userspec=${runAsUser}:${runAsGroup}`));
  await createSecrets(manifest, "secrets");
  await mountSecrets(spec, "secrets", "volumes");
  await shell('chgrp -R "$1" volumes; find volumes -type f -exec chmod 440 {} +', fsGroup);
  const names = [...hosts.map((host, i) => `10.0.0.${i + 1} ${host}\n`), "10.0.0.100 walraft-client\n"];
  await Deno.writeTextFile(`${image.root}/etc/hosts`, names.join(""));
  await shell('mount --bind "$1/etc/hosts" /etc/hosts', image.root);
  const nodes: Deno.ChildProcess[] = [];
  for (const machine of MACHINES) {
    await shell('install -d -g "$1" -m 2770 "$2/lost+found" "$2"', fsGroup, `data-${machine}`);
    const mounts = volumeMounts.map(({ name, mountPath }) => ({
      source: `${Deno.cwd()}/${name === "data" ? `data-${machine}` : `volumes/${name}`}`,
      target: mountPath,
      isReadOnly: name !== "data",
    }));
    const variables = { POD_NAME: `walraft-${machine - 1}`, NAMESPACE: "shop" };
    const published = ports.map(({ containerPort: port }) => [port, port] as const);
    nodes.push(
      await startContainer(image, {
        machine,
        mounts,
        published,
        args: args.map((arg) => expand(arg, variables)),
      }),
    );
  }
  const service = documents.find(({ metadata }) => metadata.name === "walraft-client");
  await publish(
    "10.0.0.100",
    "10.0.0.2",
    service.spec.ports.map(({ port }: { port: number }) => [port, port]),
  );
  await checkCluster(hosts, "walraft-client", nodes);
}

/** Checks that a write through `entry` reaches every node, and that all advertised addresses work. */
async function checkCluster(
  hosts: readonly string[],
  entry: string,
  nodes: readonly Deno.ChildProcess[],
): Promise<void> {
  using client = Deno.createHttpClient({ caCerts: [await Deno.readTextFile("certs/ca.pem")] });
  const request = async (host: string, path: string, body?: unknown): Promise<string> => {
    const response = await fetch(`https://${host}:4001${path}`, {
      client,
      headers: { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" },
      ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  };
  // A busy machine can cause an election at any time, so every request is retried.
  const retried = async (host: string, path: string, body?: unknown): Promise<string> => {
    let text = "";
    await eventually(`${host} responds to ${path}`, async () => {
      text = await request(host, path, body);
      return true;
    });
    return text;
  };
  for (const host of hosts) await retried(host, "/readyz");
  await retried(entry, "/v1/databases/shop/execute", {
    sql: "CREATE TABLE IF NOT EXISTS t AS SELECT 'replicated' AS a",
  });
  const { members } = JSON.parse(await retried(entry, "/v1/cluster"));
  const addresses: string[] = members.map((member: { http_address: string }) => member.http_address);
  assert.deepEqual(addresses.sort(), hosts.map((host) => `${host}:4001`));
  for (const hostname of new Set([...hosts, entry])) {
    assert.match(
      await retried(hostname, "/v1/databases/shop/query", { sql: "SELECT a FROM t" }),
      /replicated/,
    );
    using mysql = await Deno.connect({ hostname, port: 3306 });
    assert.ok(await mysql.read(new Uint8Array(1)), `${hostname} sent no MySQL greeting`);
  }
  for (const node of nodes) node.kill("SIGTERM");
  for (const node of nodes) assert.equal((await node.status).code, 0);
}

if (import.meta.main) {
  // Only the first process of a new PID namespace has this ID. The check protects the host's network and mounts.
  assert.equal(Deno.pid, 1, "Run containers_soak.ts instead of this file");
  const [form, context = ""] = Deno.args;
  Deno.umask(0o022);
  await createNetwork();
  await Deno.writeTextFile("token", TOKEN, { mode: 0o600 });
  await (form === "docker" ? docker : kubernetes)(context);
  Deno.exit(0);
}
