import { resolve } from "node:path";
import { NodeError } from "../../core/base/errors.ts";
import { messageOf } from "../../core/base/thrown.ts";
import type { FleetOptions } from "../../core/group/fleet/fleet_deps.ts";
import { archivePlace } from "../common/object_stores/archive_place.ts";
import type { StoreDeps } from "../common/object_stores/store_deps.ts";
import { UsageError } from "../common/usage_error.ts";
import { VolumeGuard } from "./volume_guard.ts";
import type { NodeTuning } from "../server/serve_options.ts";

interface OpenFleet {
  readonly options: { readonly fleet?: FleetOptions };
  readonly volume?: VolumeGuard | undefined;
  /** Aborts requests in flight. */
  close(): void;
}

/**
 * Opens the store that `--fleet` names, without contacting it. It uses the archive's credentials.
 * @throws UsageError
 */
export async function openFleet(
  tuning: NodeTuning & { readonly dataDirectory: string },
  deps: Omit<StoreDeps, "signal">,
): Promise<OpenFleet> {
  const { fleet: url, fleetSkipCheck: skipsCheck, archive, dataDirectory } = tuning;
  if (url === undefined) return { options: {}, close: () => {} };
  const { openStore, SYSTEM_SOURCES } = await import("../common/object_stores/open_store.ts");
  const closing = new AbortController();
  try {
    const place = placeOf(url);
    if (place.startsWith(`${resolve(dataDirectory)}/`)) {
      throw new Error(
        `Cannot use "${url}" for a fleet: it is inside the data directory; choose a shared place`,
      );
    }
    // The archive's daily check would delete the fleet's objects as the files of dropped databases.
    if (archive !== undefined && (place.startsWith(placeOf(archive)) || placeOf(archive).startsWith(place))) {
      throw new Error(
        `Cannot use "${url}" for a fleet: it overlaps the archive ${archive}; choose another prefix`,
      );
    }
    const sources = { ...SYSTEM_SOURCES, allowsInstanceRole: tuning.archiveInstanceRole };
    const volume = VolumeGuard.of(url, dataDirectory, "fleet");
    const store = openStore(url, { ...deps, signal: closing.signal, volume }, sources);
    return {
      volume,
      options: { fleet: { store, skipsCheck } },
      close: () => closing.abort(new NodeError("stopping", "The node is stopping")),
    };
  } catch (cause) {
    throw new UsageError(messageOf(cause), { cause });
  }
}

/** Returns a form of the URL that is a prefix of every URL inside it. */
function placeOf(url: string): string {
  const place = archivePlace(url);
  return "directory" in place ? `${place.directory}/` : `${url.replace(/\/*(\?.*)?$/, "")}/`;
}
