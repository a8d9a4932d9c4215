import { isAbsolute, resolve } from "node:path";
import { archivePlace } from "../../common/object_stores/archive_place.ts";
import { STOP_MS_MAX } from "../node/stop_deadline.ts";
import type { ServeOptions } from "../../server/serve_options.ts";
import { command, EXIT } from "../command.ts";
import { formatHostPort, parseHostPort } from "../../common/host_port.ts";
import { rejectStandardStream } from "../../options/node/node_options.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import {
  type GivenOption,
  type OptionSpec,
  optionText,
  type OptionValue,
  type OptionValues,
} from "../../options/option_spec.ts";
import { readProtocolAddresses } from "../../options/node/port_options.ts";
import { SERVE } from "../node/serve.ts";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import { UsageError } from "../../common/usage_error.ts";

/** The manifest adds the program's version to this image name as a tag. */
export const DEFAULT_IMAGE = "walraft";

/** The options that `service` adds to the `serve` options. */
const SERVICE_OPTIONS = [
  { kind: "boolean", name: "container", default: false, help: "print a Containerfile for Docker or Podman" },
  {
    kind: "boolean",
    name: "kubernetes",
    default: false,
    help: "print a Kubernetes manifest for a three-node cluster",
  },
  {
    kind: "text",
    name: "image",
    value: "NAME",
    default: DEFAULT_IMAGE,
    help: "with --kubernetes, the image built from the Containerfile; walraft means walraft:VERSION",
  },
  {
    kind: "text",
    name: "service-account",
    value: "NAME",
    help: "with --kubernetes, an existing service account for the pods, such as one with an IAM role",
  },
] as const satisfies readonly OptionSpec[];

/** Loads the generator for each output format. */
const FORMS = {
  systemd: async () => (await import("./systemd_unit.ts")).systemdUnit,
  container: async () => (await import("./containerfile.ts")).containerfile,
  kubernetes: async () => (await import("./kubernetes_manifest.ts")).kubernetesManifest,
};

export interface ServiceOptions {
  readonly form: keyof typeof FORMS;
  readonly image: string;
  readonly serviceAccount: string | undefined;
  /** The parsed `serve` options, including defaults and values from a config file. */
  readonly node: ServeOptions;
  readonly flags: readonly ServiceFlag[];
  /** The `walraft certs` directory, which has one subdirectory per pod. */
  readonly memberCertificates: string | undefined;
  /** The archive and the fleet's store, if they are directories. They must be writable. */
  readonly directories: readonly string[];
  /** Whether either is a bucket, whose access keys come from an environment file, a secret or a role. */
  readonly hasBucket: boolean;
}

/** Returns a header comment that explains how to provide the bucket's access keys in `file`. */
export const archiveKeysNote = (file: string): string =>
  `# ${file} must set AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…, and for a store other than Amazon S3 also AWS_ENDPOINT_URL_S3=…`;

/** A container is one network hop farther from the metadata service than its host is. */
export const HOP_LIMIT_NOTE =
  "# The archive uses the instance role. Set the instance's metadata hop limit to at least 2.";

export const SERVICE = command({
  name: "service",
  summary: "print a systemd unit, Containerfile or Kubernetes manifest",
  args: [],
  options: [...SERVICE_OPTIONS, ...SERVE_OPTIONS],
  examples: [
    "walraft service --data /var/lib/walraft --token-file /etc/walraft/token > walraft.service",
    "walraft service --container > Containerfile",
  ],
  notes:
    `The command accepts and validates the same options as serve. It omits --bootstrap, which is only for the first
start. Secrets must be passed as files. In a unit or manifest, --shutdown-delay defaults to 5s. In a manifest,
--disconnect-when-isolated is on by default.

A systemd unit requires --data. With --container or --kubernetes, --data is set automatically and files are
read from /run/secrets. With --kubernetes, host names and addresses are also set automatically; --http, --raft
and --listen select only the ports.`,
  read: (given, reader) => readServiceOptions(given, reader),
  endsWithReader: true,
  async run(options, context) {
    const write = await FORMS[options.form]();
    context.output.stdout(write(options, context));
    return EXIT.ok;
  },
});

/** Enough for several health checks of a proxy, and for Kubernetes to remove the pod from its services. */
const SHUTDOWN_DELAY = "5s";

/** The time between a node's own shutdown deadline and SIGKILL, for a busy machine to deliver the signal and exit. */
const STOP_MARGIN_MS = 5_000;

/** Returns how long the service manager waits for a node to stop. */
export function stopSeconds({ shutdownDelayMs }: ServeOptions): number {
  return Math.ceil((shutdownDelayMs + STOP_MS_MAX + STOP_MARGIN_MS) / 1_000);
}

/** One `serve` flag in the generated file. */
export interface ServiceFlag {
  readonly name: string;
  readonly value: string;
  /** The host file or directory that is mounted at `value` in a container. */
  readonly source?: string;
  /**
   * Whether the value was generated rather than supplied by the user. A generated value may refer to
   * Kubernetes variables.
   */
  readonly isChosen: boolean;
}

/**
 * The flags that are omitted from the generated file. `--exit-with-parent` is omitted because a service has
 * no parent process to watch. `--bootstrap` is omitted because a node that lost its disk would create a
 * second cluster.
 */
const NOT_WRITTEN: ReadonlySet<string> = new Set([
  "bootstrap",
  "exit-with-parent",
  ...SERVICE_OPTIONS.map(({ name }) => name),
]);
/**
 * These secret options are rejected, because systemd units, container images and process lists are
 * world-readable.
 */
const SECRETS: ReadonlySet<string> = new Set(["token", "cluster-secret"]);

/**
 * The data directory in a container. It is a subdirectory of the volume, because the volume's root may
 * contain `lost+found`.
 */
const CONTAINER_DATA = "/data/walraft";
export const SECRETS_DIRECTORY = "/run/secrets/walraft";
export const CERTIFICATES_DIRECTORY = "/run/secrets/walraft-members";
export const PODS = [0, 1, 2].map((i) => `walraft-${i}`);
/** Kubernetes expands these variables, which `kubernetes_manifest.ts` defines. */
const DOMAIN = "walraft.$(NAMESPACE).svc";
const POD = "$(POD_NAME)";

/**
 * Parses the options of `service`. Throws UsageError if `serve` would reject them, or if a secret is given
 * directly instead of in a file.
 */
function readServiceOptions(
  { container: isContainer, kubernetes: isKubernetes, image, serviceAccount }: OptionValues<
    typeof SERVICE_OPTIONS
  >,
  reader: OptionReader,
): ServiceOptions {
  if (isContainer && isKubernetes) {
    throw new UsageError("Cannot combine --container with --kubernetes; run the command once for each");
  }
  if (serviceAccount !== undefined) {
    checkServiceAccount(serviceAccount, isKubernetes, reader.origin("service-account"));
  }
  if (isKubernetes && reader.source("node-name") !== undefined) {
    throw new UsageError(
      "Cannot use --node-name with --kubernetes: every pod would have the same name; omit it, and each node is named after its pod",
    );
  }
  const form = isContainer ? "container" : isKubernetes ? "kubernetes" : "systemd";
  const chosen = form === "systemd" ? {} : {
    data: CONTAINER_DATA,
    ...(isKubernetes ? { ...addressesOfPod(reader), ...certificatesOfPod(reader) } : {}),
  };
  // By default, Docker kills a container 10 seconds after SIGTERM, which leaves no time for a delay.
  const setsDelay = form !== "container" && reader.source("shutdown-delay") === "default";
  // A failed readiness probe leaves existing connections open.
  const disconnects = isKubernetes && reader.source("disconnect-when-isolated") === "default";
  const defaults = {
    ...(setsDelay && { "shutdown-delay": SHUTDOWN_DELAY }),
    ...(disconnects && { "disconnect-when-isolated": true }),
  };
  const node = SERVE.read(reader.with({ ...chosen, ...defaults }));
  const { directories, hasBucket } = storesOf(node, isKubernetes);
  const placed = reader.with({ ...chosen, ...defaults, ...directories });
  placed.given.forEach(rejectStandardStream);
  // The node reads the config file itself, so flags must override the paths that it would resolve differently.
  const isWritten = ({ spec, source, value }: GivenOption): boolean =>
    !NOT_WRITTEN.has(spec.name) &&
    (source !== "file" || isPath(spec) && (form !== "systemd" || !isAbsolute(value as string)));
  const flags = placed.given.filter(isWritten)
    .map((option) => toFlag(option, option.spec.name in chosen, form !== "systemd"));
  const secret = flags.find(({ name }) => SECRETS.has(name))?.name;
  if (secret !== undefined) {
    throw new UsageError(`Cannot write --${secret} to a world-readable file; use --${secret}-file`);
  }
  const directory = isKubernetes ? reader.valuesOf(SERVE_OPTIONS).raftTls : undefined;
  const memberCertificates = directory === undefined ? undefined : resolve(directory);
  const texts = [
    image,
    node.dataDirectory,
    memberCertificates ?? "",
    ...flags.flatMap(({ value, source = "" }) => [value, source]),
  ];
  const broken = texts.find((text) => /\p{Cc}/u.test(text));
  if (broken !== undefined) {
    throw new UsageError(
      `Cannot write ${JSON.stringify(broken)}: it contains a line break or another control character`,
    );
  }
  return {
    form,
    image,
    serviceAccount,
    node,
    flags,
    memberCertificates,
    directories: Object.values(directories),
    hasBucket,
  };
}

const STORES = { archive: "an archive", fleet: "a fleet's store" } as const;

/** Returns each store's directory by option name, as an absolute path, because a service has a different working directory. */
function storesOf(
  node: ServeOptions,
  isKubernetes: boolean,
): { directories: Record<string, string>; hasBucket: boolean } {
  const directories: Record<string, string> = {};
  let hasBucket = false;
  for (const [option, what] of Object.entries(STORES)) {
    const url = node[option as keyof typeof STORES];
    if (url === undefined) continue;
    const place = archivePlace(url);
    if (!("directory" in place)) hasBucket = true;
    else if (!isKubernetes) directories[option] = place.directory;
    else {
      throw new UsageError(
        `Cannot use the directory ${url} as ${what} in Kubernetes: each pod would have its own temporary copy; use s3://BUCKET/PREFIX`,
      );
    }
  }
  return { directories, hasBucket };
}

function checkServiceAccount(name: string, isKubernetes: boolean, origin: string): void {
  if (!isKubernetes) throw new UsageError(`Cannot use ${origin} without --kubernetes`);
  if (/^[a-z\d]([a-z\d.-]{0,251}[a-z\d])?$/.test(name)) return;
  throw new UsageError(
    `Cannot use ${
      JSON.stringify(name)
    } for ${origin}: it must be a Kubernetes name of lowercase letters, digits, "-" and "."`,
  );
}

/** Returns a pod's address options. The user chooses only the ports; Kubernetes assigns the host names. */
function addressesOfPod(reader: OptionReader): Record<string, OptionValue> {
  const given = reader.valuesOf(SERVE_OPTIONS);
  const port = (name: "http" | "raft"): number => parseHostPort(given[name], reader.origin(name)).port;
  const protocols = [...readProtocolAddresses(given.listen, reader.origin("listen"))];
  const listen = protocols.map(([protocol, address]) => `${protocol}=0.0.0.0:${address.port}`);
  const advertise = protocols.map(([protocol, address]) => `${protocol}=${POD}.${DOMAIN}:${address.port}`);
  return {
    http: formatHostPort({ host: "0.0.0.0", port: port("http") }),
    raft: formatHostPort({ host: "0.0.0.0", port: port("raft") }),
    "advertise-http": `${POD}.${DOMAIN}:${port("http")}`,
    "advertise-raft": `${POD}.${DOMAIN}:${port("raft")}`,
    join: PODS.map((pod) => `${pod}.${DOMAIN}:${port("raft")}`),
    ...(protocols.length === 0 ? {} : { listen, advertise }),
  };
}

/**
 * Returns a pod's TLS options. Each pod has its own certificate. The pod also presents that certificate to
 * clients, unless `--tls-cert` is set.
 */
function certificatesOfPod(reader: OptionReader): Record<string, OptionValue> {
  const { raftTls, tlsCert, insecure } = reader.valuesOf(SERVE_OPTIONS);
  if (raftTls === undefined) return {};
  const own = `${CERTIFICATES_DIRECTORY}/${POD}`;
  const servesClients = tlsCert === undefined && !insecure.includes("http");
  return {
    "raft-tls": own,
    ...(servesClients ? { "tls-cert": `${own}/cert.pem`, "tls-key": `${own}/key.pem` } : {}),
  };
}

function isPath(spec: OptionSpec): boolean {
  return "value" in spec && ["DIR", "FILE"].includes(spec.value);
}

function toFlag(option: GivenOption, isChosen: boolean, isContainer: boolean): ServiceFlag {
  const { spec, value } = option;
  const { name } = spec;
  if (isChosen) return { name, isChosen, value: String(value) };
  if (isPath(spec)) {
    // The path must be absolute, because a service has a different working directory.
    const source = resolve(value as string);
    return isContainer
      ? { name, isChosen, source, value: `${SECRETS_DIRECTORY}/${name}` }
      : { name, isChosen, value: source };
  }
  return { name, isChosen, value: optionText(option) };
}
