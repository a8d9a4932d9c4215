import { formatHostPort, isLoopback, isWildcard, parseHostPort } from "../../common/host_port.ts";
import type { ServeOptions } from "../../server/serve_options.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { archiveKeysNote, HOP_LIMIT_NOTE, type ServiceOptions, stopSeconds } from "./service.ts";

/** A non-root user and group ID that is unlikely to exist on the host. The Kubernetes manifest uses it too. */
export const CONTAINER_USER = 10_001;

/** Returns a Containerfile that runs `serve` with these options. */
export function containerfile(options: ServiceOptions): string {
  const { flags, node } = options;
  const files = flags.flatMap(({ source, value }) => source === undefined ? [] : [{ source, value }]);
  const sources = files.map(({ source }) => shellQuote(source)).join(" ");
  const ports = publishedPorts(node);
  const store = storesOf(options);
  const run = [
    `--stop-timeout ${stopSeconds(node)}`,
    "--volume walraft:/data",
    ...files.map(({ source, value }) => `--volume ${shellQuote(`${source}:${value}:ro`)}`),
    ...(ports?.map((port) => `--publish ${port}:${port}`) ?? ["--network host"]),
    ...(node.memory === undefined ? [] : [`--memory ${node.memory}`]),
    ...store.words,
  ];
  const header = [
    "# Save as Containerfile next to the single-file walraft executable for Linux. Then run as root:",
    "#   docker build --tag walraft --file Containerfile .",
    ...(files.length === 0
      ? []
      : [`#   chgrp -RH ${CONTAINER_USER} ${sources}`, `#   chmod -R g+rX ${sources}`]),
    ...store.commands,
    `#   docker run ${run.join(" ")} walraft`,
    ...store.notes,
    ...addressNotes(node),
  ];
  return `${header.join("\n")}
FROM debian:trixie-slim
# walraft copy-program needs a static shell. Nodes do not, so the build continues without a package mirror.
RUN apt-get update && apt-get install --yes --no-install-recommends busybox-static; rm -rf /var/lib/apt/lists/*
RUN useradd --uid ${CONTAINER_USER} --create-home walraft && install -d -o walraft -m 700 /data
COPY walraft /usr/local/bin/walraft
RUN find /usr/local/bin/walraft ! -perm 755 -exec chmod 755 {} +
# Unpack the program at build time rather than on every container start. Root and the user share its files.
RUN XDG_CACHE_HOME=~root/.cache walraft --version && chmod a+rX ~root/.cache/walraft/*/* \\
  && cp -al ~root/.cache /home/walraft && rm -r /home/walraft/.cache/walraft/*/deno_dir \\
  && find /home/walraft/.cache -type d -exec chown walraft: {} +
USER ${CONTAINER_USER}:${CONTAINER_USER}
ENV XDG_CACHE_HOME=/home/walraft/.cache
RUN walraft --version
VOLUME /data
ENTRYPOINT ["walraft"]
CMD ${JSON.stringify(["serve", ...flags.map(({ name, value }) => `--${name}=${value}`)])}
`;
}

/**
 * Returns the ports to publish, or undefined if the node needs the host's network. In a private network, a
 * container cannot listen on the host's addresses, find the host's address in `--join`, or reach the host's
 * loopback interface. Docker's default network also has no IPv6.
 */
function publishedPorts({ http, raft, listeners, join, advertiseRaft }: ServeOptions): number[] | undefined {
  const isAlone = isLoopback(raft.host) && join.length === 0 && advertiseRaft === undefined;
  const addresses = [http, ...(isAlone ? [] : [raft]), ...listeners];
  if (!addresses.every(({ host, port }) => isWildcard(host) && port !== 0)) return undefined;
  if (!isAlone) {
    if (advertiseRaft === undefined) return undefined;
    const hosts = [advertiseRaft, ...join].map((address) => parseHostPort(address, "--join").host);
    if (hosts.some((host) => isLoopback(host) || host.includes(":"))) return undefined;
  }
  return addresses.map(({ port }) => port);
}

/** Returns header comments about options that keep the node from serving other machines. */
function addressNotes({ http, raft, listeners, join, clusterSecrets, raftTls }: ServeOptions): string[] {
  const named = [{ ...http, protocol: "http" }, { ...raft, protocol: "raft" }, ...listeners];
  const local = named.filter(({ host }) => isLoopback(host))
    .map((address) => `${address.protocol}=${formatHostPort(address)}`);
  // The file omits --bootstrap, and a node that has a secret or a certificate does not bootstrap by default.
  const needsBootstrap = join.length === 0 && (clusterSecrets.length > 0 || raftTls !== undefined);
  return [
    ...(local.length === 0
      ? []
      : [`# Other machines cannot reach these loopback addresses: ${local.join(", ")}.`]),
    ...(needsBootstrap
      ? ["# To create the cluster, add --env WALRAFT_BOOTSTRAP=true to the first docker run only."]
      : []),
  ];
}

/**
 * Returns the `docker run` arguments and the header lines for the archive and the fleet's store. A directory has
 * the same path in the container as on the host, because all nodes must use the same path.
 */
function storesOf(
  { directories, hasBucket, node: { archiveInstanceRole } }: ServiceOptions,
): Record<"words" | "commands" | "notes", string[]> {
  const needsKeys = hasBucket && !archiveInstanceRole;
  return {
    words: [
      ...directories.map((directory) => `--volume ${shellQuote(`${directory}:${directory}`)}`),
      ...(needsKeys ? ["--env-file archive.env"] : []),
    ],
    commands: directories.map((directory) =>
      `#   install -d -o ${CONTAINER_USER} -m 700 ${shellQuote(directory)}`
    ),
    notes: hasBucket ? [needsKeys ? archiveKeysNote("archive.env") : HOP_LIMIT_NOTE] : [],
  };
}
