import { shellQuote } from "../backup/shell_word.ts";
import { archiveKeysNote, type ServiceOptions } from "./service.ts";

/** A non-root user ID that is unlikely to exist on the host. The Kubernetes manifest uses it too. */
export const CONTAINER_USER = 10_001;

/** Returns a Containerfile that runs `serve` with these options. */
export function containerfile({ flags, archive }: ServiceOptions): string {
  const mounts = flags.filter(({ source }) => source !== undefined)
    .map(({ source, value }) => ` --volume ${shellQuote(`${source}:${value}:ro`)}`);
  const ports = flags.filter(({ name }) => name === "http")
    .map(({ value }) => value.replace(/.*:/, "")).map((port) => ` --publish ${port}:${port}`);
  const { words, note } = archiveOf(archive);
  return `# Save as Containerfile next to the single-file walraft executable for Linux. Then run:
#   docker build --tag walraft --file Containerfile .
#   docker run --volume walraft:/data${[...mounts, words, ...ports].join("")} walraft
# User ${CONTAINER_USER} must be able to read the mounted files.
${note}FROM debian:trixie-slim
COPY --chmod=755 walraft /usr/local/bin/walraft
RUN useradd --uid ${CONTAINER_USER} --create-home walraft && install -d -o walraft -m 700 /data
USER ${CONTAINER_USER}
ENV XDG_CACHE_HOME=/home/walraft/.cache
# Unpack the program at build time rather than on every container start.
RUN walraft --version
VOLUME /data
ENTRYPOINT ["walraft"]
CMD ${JSON.stringify(["serve", ...flags.map(({ name, value }) => `--${name}=${value}`)])}
`;
}

/**
 * Returns the `docker run` arguments for an archive. An archive directory has the same path in the container
 * as on the host, because all nodes must use the same archive path.
 */
function archiveOf(archive: ServiceOptions["archive"]): { words: string; note: string } {
  if (archive === undefined) return { words: "", note: "" };
  if ("bucket" in archive) {
    return { words: " --env-file archive.env", note: `${archiveKeysNote("archive.env")}\n` };
  }
  const { directory } = archive;
  return {
    words: ` --volume ${shellQuote(`${directory}:${directory}`)}`,
    note: `# That user must be able to write to ${directory}.\n`,
  };
}
