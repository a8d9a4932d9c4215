import { resolve } from "node:path";
import { type ArchivePlace, archivePlace } from "../../common/object_stores/archive_place.ts";
import { command, EXIT } from "../command.ts";
import { formatHostPort, parseHostPort } from "../../common/host_port.ts";
import type { OptionReader } from "../options/option_reader.ts";
import {
  type GivenOption,
  type OptionSpec,
  optionText,
  type OptionValue,
  type OptionValues,
} from "../options/option_spec.ts";
import { readProtocolAddresses } from "../node/port_options.ts";
import { SERVE, SERVE_OPTIONS } from "../node/serve.ts";
import { UsageError } from "../../common/usage_error.ts";

/** What `service` has beside the options of `serve`. */
const SERVICE_OPTIONS = [
  { kind: "boolean", name: "container", default: false, help: "print a Containerfile, for Docker or Podman" },
  {
    kind: "boolean",
    name: "kubernetes",
    default: false,
    help: "print a manifest for Kubernetes: three nodes that are one cluster",
  },
  {
    kind: "text",
    name: "image",
    value: "NAME",
    default: "walraft",
    help: "with --kubernetes: the image made from the Containerfile",
  },
] as const satisfies readonly OptionSpec[];

/** What writes the text of each form. */
const FORMS = {
  systemd: async () => (await import("./systemd_unit.ts")).systemdUnit,
  container: async () => (await import("./containerfile.ts")).containerfile,
  kubernetes: async () => (await import("./kubernetes_manifest.ts")).kubernetesManifest,
};

export interface ServiceOptions {
  readonly form: keyof typeof FORMS;
  readonly image: string;
  readonly dataDirectory: string;
  readonly flags: readonly ServiceFlag[];
  /** With one folder for each pod, as `walraft certs` makes it. */
  readonly memberCertificates: string | undefined;
  /** A folder must be writable; a bucket needs keys, which come as variables from a file or a secret. */
  readonly archive: ArchivePlace | undefined;
}

/** For the first lines of each form: what the file with the keys of a bucket holds. */
export const archiveKeysNote = (file: string): string =>
  `# ${file} has the lines AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…, for MinIO or R2 also AWS_ENDPOINT_URL_S3=…`;

export const SERVICE = command({
  name: "service",
  summary: "print a systemd unit that runs a node with these options, or files for containers",
  args: [],
  options: [...SERVICE_OPTIONS, ...SERVE_OPTIONS],
  notes:
    `The options are those of serve, and are checked; --bootstrap is left out, as it is for the first start only. Secrets
must be in files. In a container, --data is chosen for you, and files are read from /run/secrets. With --kubernetes,
names and addresses are chosen as well; --http, --raft and --listen say which ports.`,
  read: (given, reader) => readServiceOptions(given, reader),
  endsWithReader: true,
  async run(options, { output, installedCommand }) {
    const write = await FORMS[options.form]();
    output.stdout(write(options, installedCommand));
    return EXIT.ok;
  },
});

/** One option of `serve` as the service gives it. */
export interface ServiceFlag {
  readonly name: string;
  readonly value: string;
  /** File or folder of this machine that a container finds at `value`. */
  readonly source?: string;
  /** Not from the person: it may name variables of Kubernetes. */
  readonly isChosen: boolean;
}

/** For the first start only, and for tests: a service has no parent, and a lost disk must not found a second cluster. */
const NOT_WRITTEN: ReadonlySet<string> = new Set([
  "bootstrap",
  "exit-with-parent",
  ...SERVICE_OPTIONS.map(({ name }) => name),
]);
/** Everybody may read units, images and process lists. */
const SECRETS: ReadonlySet<string> = new Set(["token", "cluster-secret"]);

/** Where a container has its data, below the volume: the root of one may hold `lost+found`. */
const CONTAINER_DATA = "/data/walraft";
export const SECRETS_DIRECTORY = "/run/secrets/walraft";
export const CERTIFICATES_DIRECTORY = "/run/secrets/walraft-members";
export const PODS = [0, 1, 2].map((i) => `walraft-${i}`);
/** What Kubernetes puts in place of these: `kubernetes_manifest.ts` sets the variables. */
const DOMAIN = "walraft.$(NAMESPACE).svc";
const POD = "$(POD_NAME)";

/** Throws UsageError for what `serve` would refuse, and for a secret that is not in a file. */
function readServiceOptions(
  { container: isContainer, kubernetes: isKubernetes, image }: OptionValues<typeof SERVICE_OPTIONS>,
  reader: OptionReader,
): ServiceOptions {
  if (isContainer && isKubernetes) {
    throw new UsageError("Cannot print --container and --kubernetes at once: ask for one after the other");
  }
  const form = isContainer ? "container" : isKubernetes ? "kubernetes" : "systemd";
  const chosen = form === "systemd" ? {} : {
    data: CONTAINER_DATA,
    ...(isKubernetes ? { ...addressesOfPod(reader), ...certificatesOfPod(reader) } : {}),
  };
  const { dataDirectory, archive: url } = SERVE.read(reader.with(chosen));
  const archive = url === undefined ? undefined : archivePlace(url);
  const archiveDirectory = archive !== undefined && "folder" in archive
    ? { archive: archive.folder }
    : undefined;
  if (isKubernetes && archiveDirectory !== undefined) {
    throw new UsageError(
      `Cannot use the folder ${url} as an archive in Kubernetes: each pod would have its own, and lose it; use s3://BUCKET/PREFIX`,
    );
  }
  // A service starts in another folder.
  const placed = reader.with({ ...chosen, ...archiveDirectory });
  const flags = placed.given.filter(({ spec, source }) => source !== "file" && !NOT_WRITTEN.has(spec.name))
    .map((option) => toFlag(option, option.spec.name in chosen, form !== "systemd"));
  const secret = flags.find(({ name }) => SECRETS.has(name))?.name;
  if (secret !== undefined) {
    throw new UsageError(`Cannot write --${secret} where everybody can read it: use --${secret}-file`);
  }
  const directory = isKubernetes ? reader.valuesOf(SERVE_OPTIONS).raftTls : undefined;
  const memberCertificates = directory === undefined ? undefined : resolve(directory);
  const texts = [
    image,
    memberCertificates ?? "",
    ...flags.flatMap(({ value, source = "" }) => [value, source]),
  ];
  const broken = texts.find((text) => /\p{Cc}/u.test(text));
  if (broken !== undefined) {
    throw new UsageError(
      `Cannot write ${JSON.stringify(broken)}: it has a line break or another control character`,
    );
  }
  return { form, image, dataDirectory, flags, memberCertificates, archive };
}

/** Only the ports are chosen by people: names and addresses are those that Kubernetes gives. */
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

/** Each pod has a certificate of its own, which serves clients too unless there is another one. */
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

function toFlag(option: GivenOption, isChosen: boolean, isContainer: boolean): ServiceFlag {
  const { spec, value } = option;
  const { name } = spec;
  if (isChosen) return { name, isChosen, value: String(value) };
  if ("value" in spec && ["DIR", "FILE"].includes(spec.value)) {
    // A service starts in another folder.
    const source = resolve(value as string);
    return isContainer
      ? { name, isChosen, source, value: `${SECRETS_DIRECTORY}/${name}` }
      : { name, isChosen, value: source };
  }
  return { name, isChosen, value: optionText(option) };
}
