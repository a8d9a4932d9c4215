import type { ArchiveOptions } from "../../core/archive/archive_options.ts";
import { bufferLimits } from "../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { EventSink } from "../../core/base/ports.ts";
import { messageOf } from "../../core/base/thrown.ts";
import type { StoreDeps } from "../common/object_stores/store_deps.ts";
import { UsageError } from "../common/usage_error.ts";
import { VolumeGuard } from "./volume_guard.ts";
import { memorySharesOf } from "./node_memory.ts";
import type { NodeTuning } from "../server/serve_options.ts";

interface OpenArchive {
  readonly options: { readonly archive?: ArchiveOptions };
  readonly volume?: VolumeGuard | undefined;
  /** Aborts requests in flight, and discards the unfinished writes. */
  close(): Promise<void>;
}

/**
 * Opens the store that `--archive` names, without contacting it. The store's code is loaded only if the
 * option is set. Throws UsageError if credentials are missing.
 */
export async function openArchive(
  tuning: NodeTuning & { readonly dataDirectory: string },
  deps: Omit<StoreDeps, "signal"> & { readonly events: EventSink },
): Promise<OpenArchive> {
  const { archive: url, archiveEveryMs: everyMs, archiveKeepMs: keepMs, archiveRequests, dataDirectory } =
    tuning;
  if (url === undefined) return { options: {}, close: () => Promise.resolve() };
  const { openStore, SYSTEM_SOURCES } = await import("../common/object_stores/open_store.ts");
  const { LocalSites } = await import("./local_sites.ts");
  const closing = new AbortController();
  try {
    const sources = { ...SYSTEM_SOURCES, allowsInstanceRole: tuning.archiveInstanceRole };
    const encryption = tuning.archiveEncryption;
    const volume = VolumeGuard.of(url, dataDirectory, "archive");
    const store = openStore(url, { ...deps, signal: closing.signal, encryption, volume }, sources);
    return {
      volume,
      options: {
        archive: {
          store,
          everyMs,
          keepMs,
          requestsPerSecond: archiveRequests,
          uploadsMax: bufferLimits(memorySharesOf(tuning)).archiveUploadsMax,
          sites: new LocalSites(dataDirectory, deps.events),
        },
      },
      close: () => {
        closing.abort(new NodeError("archive_failed", `Cannot use ${url}: the node is stopping`));
        return store.abortWrites();
      },
    };
  } catch (cause) {
    throw new UsageError(messageOf(cause), { cause });
  }
}
