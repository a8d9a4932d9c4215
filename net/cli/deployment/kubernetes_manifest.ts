import { shellQuote } from "../backup/shell_word.ts";
import { parseHostPort } from "../../common/host_port.ts";
import type { CommandContext } from "../command.ts";
import { CONTAINER_USER } from "./containerfile.ts";
import {
  archiveKeysNote,
  CERTIFICATES_DIRECTORY,
  DEFAULT_IMAGE,
  HOP_LIMIT_NOTE,
  PODS,
  SECRETS_DIRECTORY,
  type ServiceFlag,
  type ServiceOptions,
  stopSeconds,
} from "./service.ts";

interface Port {
  readonly name: string;
  readonly port: number;
}

interface Ports {
  readonly clients: readonly Port[];
  readonly raft: Port;
}

/** A Kubernetes secret and its mount point. */
interface Secret {
  readonly name: string;
  readonly mountPath: string;
  readonly files: readonly {
    readonly key: string;
    readonly source: string;
    /** The file's path under `mountPath`, if it differs from the key. */
    readonly path?: string;
  }[];
}

/** Returns a manifest for a three-node cluster, with a volume per node and a service for clients. */
export function kubernetesManifest(
  given: ServiceOptions,
  { version }: Pick<CommandContext, "version">,
): string {
  const options = given.image === DEFAULT_IMAGE ? { ...given, image: `${DEFAULT_IMAGE}:${version}` } : given;
  const ports = portsOf(options.flags);
  const secrets = secretsOf(options).filter(({ files }) => files.length > 0);
  const hasTls = options.flags.some(({ name }) => name === "tls-cert");
  const needsKeys = options.hasBucket && !hasRole(options);
  return [
    ...imageSteps(options.image),
    "# Save as walraft.yaml. Then run:",
    ...secrets.map(({ name, files }) =>
      `#   kubectl create secret generic ${name} ${
        files.map(({ key, source }) => `--from-file=${shellQuote(`${key}=${source}`)}`).join(" ")
      }`
    ),
    ...(needsKeys ? [`#   kubectl create secret generic ${KEYS_SECRET} --from-env-file=archive.env`] : []),
    "#   kubectl apply --filename walraft.yaml",
    ...(needsKeys ? [archiveKeysNote("archive.env"), ROLE_NOTE] : []),
    ...(options.node.archiveInstanceRole ? [HOP_LIMIT_NOTE] : []),
    "# Before you apply a change or restart the pods, run walraft status --check: a rollout needs all of them healthy.",
    `# Clients connect to walraft-client:${ports.clients[0]?.port}.`,
    ...(options.node.fleet === undefined ? [] : [FLEET_NOTE]),
    ...(hasTls ? [CERTIFICATE_HOSTS] : []),
    services(ports),
    statefulSet(options, ports, secrets),
  ].join("\n");
}

/** Returns the header lines that build the image and make it available to Kubernetes. */
function imageSteps(image: string): string[] {
  // An image with a digest already exists.
  if (image.includes("@")) return [];
  const name = shellQuote(image);
  return [
    "# Build the image next to the single-file walraft executable for Linux:",
    "#   walraft service --container > Containerfile",
    `#   docker build --tag ${name} --file Containerfile .`,
    ...(image.includes("/") ? [`#   docker push ${name}`] : [
      `# Load the image into every Kubernetes node, for example with kind load docker-image ${name}.`,
      "# To use a registry instead, create this manifest with --image REGISTRY/walraft:TAG.",
    ]),
  ];
}

/** A local image cannot be pulled. A registry's `latest` image can change, so it is always pulled. */
function pullPolicy(image: string): string {
  return /\/[^/:@]+(:latest)?$/.test(image) ? "Always" : "IfNotPresent";
}

/** The secret that provides the archive's access keys as environment variables. */
const KEYS_SECRET = "walraft-archive";

const ROLE_NOTE = "# To use an IAM role instead of keys, create this manifest with --service-account NAME.";

/** Whether the platform can provide the archive's credentials, which makes the secret optional. */
function hasRole({ serviceAccount, node }: ServiceOptions): boolean {
  return serviceAccount !== undefined || node.archiveInstanceRole;
}

/** Every manifest uses the same object names. */
const FLEET_NOTE = "# Apply the manifest of each of the fleet's clusters in a namespace of its own.";

const CERTIFICATE_HOSTS =
  `# The certificate for walraft-0 must list the hosts walraft-client and walraft-0.walraft.NAMESPACE.svc, and so on.`;

function portsOf(flags: readonly ServiceFlag[]): Ports {
  const valueOf = (wanted: string): string => flags.find(({ name }) => name === wanted)?.value ?? "";
  const portOf = (text: string): number => parseHostPort(text, "the manifest").port;
  const others = valueOf("listen").split(",").filter((text) => text !== "").map((text) => {
    const [name = "", address = ""] = text.split("=");
    return { name, port: portOf(address) };
  });
  return {
    clients: [{ name: "http", port: portOf(valueOf("http")) }, ...others],
    raft: { name: "raft", port: portOf(valueOf("raft")) },
  };
}

function secretsOf({ flags, memberCertificates }: ServiceOptions): readonly Secret[] {
  const names = memberCertificates === undefined ? [] : ["cert.pem", "key.pem", "ca.pem"];
  return [
    {
      name: "walraft",
      mountPath: SECRETS_DIRECTORY,
      files: flags.flatMap(({ name, source }) => source === undefined ? [] : [{ key: name, source }]),
    },
    {
      name: "walraft-members",
      mountPath: CERTIFICATES_DIRECTORY,
      files: PODS.flatMap((pod) =>
        names.map((name) => ({
          key: `${pod}.${name}`,
          path: `${pod}/${name}`,
          source: `${memberCertificates}/${pod}/${name}`,
        }))
      ),
    },
  ];
}

function services({ clients, raft }: Ports): string {
  const list = (ports: readonly Port[]) =>
    ports.map(({ name, port }) => `    - { name: ${name}, port: ${port} }`).join("\n");
  return `---
apiVersion: v1
kind: Service
metadata:
  name: walraft
  labels: { app: walraft }
spec:
  clusterIP: None
  # The nodes must resolve each other to bootstrap the cluster, before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: walraft }
  ports:
${list([...clients, raft])}
---
apiVersion: v1
kind: Service
metadata:
  name: walraft-client
  labels: { app: walraft }
spec:
  selector: { app: walraft }
  ports:
${list(clients)}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: walraft
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: walraft }`;
}

function statefulSet(options: ServiceOptions, ports: Ports, secrets: readonly Secret[]): string {
  const { serviceAccount } = options;
  const account = serviceAccount === undefined
    ? ""
    : `\n      serviceAccountName: ${JSON.stringify(serviceAccount)}`;
  return `---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: walraft
  labels: { app: walraft }
spec:
  serviceName: walraft
  replicas: 3
  # Start the pods together, because the first one cannot become ready without the others.
  # With this policy, a rollout can stop a pod while another is down, and it ignores the disruption budget.
  # Change the pod template only while walraft status --check succeeds, or set updateStrategy: { type: OnDelete }.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: walraft }
  template:
    metadata:
      labels: { app: walraft }
    spec:
      # Allows requests to finish and a leader to transfer leadership.
      terminationGracePeriodSeconds: ${stopSeconds(options.node)}${account}
      automountServiceAccountToken: false
      # The WALRAFT_* variables of service links would be read as options.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: ${CONTAINER_USER}
        runAsGroup: ${CONTAINER_USER}
        fsGroup: ${CONTAINER_USER}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: walraft }
            # Both rules are preferences, so that the pods also start on a single host or in a single zone.
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: { app: walraft }
${containers(options, ports, secrets)}
${secrets.length === 0 ? "" : `      volumes:\n${secrets.map(volume).join("")}`}  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
`;
}

function containers(
  options: ServiceOptions,
  { clients, raft }: Ports,
  secrets: readonly Secret[],
): string {
  const { flags, image, hasBucket, node } = options;
  const scheme = flags.some(({ name }) => name === "tls-cert") ? "HTTPS" : "HTTP";
  const probe = (path: string) => `httpGet: { path: ${path}, port: http, scheme: ${scheme} }`;
  const keys = !hasBucket
    ? ""
    : `\n          envFrom:\n            - secretRef: { name: ${KEYS_SECRET}${
      hasRole(options) ? ", optional: true" : ""
    } }`;
  // JSON strings are valid YAML.
  return `      containers:
        - name: walraft
          image: ${JSON.stringify(image)}
          imagePullPolicy: ${pullPolicy(image)}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: WALRAFT_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }${keys}
          args:
${["serve", ...flags.map(toArgument)].map((word) => `            - ${JSON.stringify(word)}`).join("\n")}
          ports:
${
  [...clients, raft].map(({ name, port }) => `            - { name: ${name}, containerPort: ${port} }`)
    .join("\n")
}
          readinessProbe:
            ${probe("/readyz")}
            periodSeconds: 2
          livenessProbe:
            ${probe("/livez")}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          resources:
${resources(node.memory)}
          volumeMounts:
            - { name: data, mountPath: /data }${
              secrets.map(({ name, mountPath }) =>
                `\n            - { name: ${name}, mountPath: ${mountPath}, readOnly: true }`
              ).join("")
            }`;
}

/** With `--memory`, the pod reserves its budget and is limited to it. */
function resources(bytes: number | undefined): string {
  if (bytes === undefined) return "            requests: { cpu: 500m, memory: 512Mi }";
  const memory = `${Math.ceil(bytes / 2 ** 20)}Mi`;
  return `            requests: { cpu: 500m, memory: ${memory} }\n            limits: { memory: ${memory} }`;
}

function volume({ name, files }: Secret): string {
  const items = files.filter(({ path }) => path !== undefined)
    .map(({ key, path }) => `            - { key: ${key}, path: ${path} }\n`);
  return `        - name: ${name}
          secret:
            secretName: ${name}
            defaultMode: 0440
${items.length === 0 ? "" : `            items:\n${items.join("").replaceAll(/^/gm, "  ").trimEnd()}\n`}`;
}

/** Kubernetes expands `$(NAME)` and turns `$$` into `$`, so dollar signs in user-supplied values are escaped. */
function toArgument({ name, value, isChosen }: ServiceFlag): string {
  return `--${name}=${isChosen ? value : value.replaceAll("$", "$$$$")}`;
}
