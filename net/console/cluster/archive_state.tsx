import type { ArchiveInfo } from "../../client/mod.ts";
import { formatDuration, formatNumberOf, formatTime } from "../parts/format.ts";
import { useWatched } from "./use_watched.ts";

/**
 * Shows the archive's lag and the time of its last verification. Failures are explained by the `Headline`
 * component.
 */
export function ArchiveState() {
  const archive = useWatched((watched) =>
    watched.connection === "lost" ? undefined : watched.overview?.info.archive
  );
  if (archive === undefined) return null;
  const { url, everyMs, intervalMs, waitingDatabases, provenAt, problem, flaw } = archive;
  return (
    <section aria-label="Archive">
      <h2>Archive</h2>
      <dl class="archive-state">
        <Fact name="Store" text={url} />
        <Fact name="Changes" text={formatArchiveLag(archive)} isBad={problem !== undefined} />
        <Fact name="Upload interval" text={formatDuration(intervalMs)} />
        <Fact
          name="Last verified"
          text={(provenAt === undefined ? "not yet" : formatTime(provenAt)) +
            (flaw === undefined ? "" : "; the last verification failed")}
          isBad={flaw !== undefined}
        />
      </dl>
      {intervalMs <= everyMs ? null : (
        <p class="hint">
          Uploads are less frequent than <code>--archive-every</code> specifies, with{" "}
          {formatNumberOf(waitingDatabases, "database")} queued. Raise <code>--archive-requests</code>{" "}
          to upload more often.
        </p>
      )}
    </section>
  );
}

/** Rounds the lag up to whole seconds, because the display is updated several times per second. */
function formatArchiveLag({ behindMs, problem }: ArchiveInfo): string {
  const behind = behindMs === 0
    ? "all archived"
    : `${formatDuration(Math.ceil(behindMs / 1_000) * 1_000).replace(".0", "")} behind`;
  if (problem === undefined) return behind;
  return behindMs === 0 ? "cannot be archived" : `cannot be archived, ${behind}`;
}

function Fact(
  { name, text, isBad }: { readonly name: string; readonly text: string; readonly isBad?: boolean },
) {
  return (
    <div>
      <dt>{name}</dt>
      <dd class={isBad ? "bad" : undefined}>{text}</dd>
    </div>
  );
}
