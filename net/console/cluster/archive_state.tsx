import type { ArchiveInfo } from "../../client/mod.ts";
import { formatDuration, formatNumberOf, formatTime } from "../parts/format.ts";
import { useWatched } from "./use_watched.ts";

/** Shows the archive's lag and when it was last verified. The headline explains any failure. */
export function ArchiveState() {
  const archive = useWatched((watched) =>
    watched.connection === "lost" ? undefined : watched.picture?.info.archive
  );
  if (archive === undefined) return null;
  const { url, everyMs, intervalMs, waitingDatabases, provenAt, problem, flaw } = archive;
  return (
    <section aria-label="Archive">
      <h2>Archive</h2>
      <dl class="archive-state">
        <Fact name="Store" text={url} />
        <Fact name="Changes" text={wordBehind(archive)} isBad={problem !== undefined} />
        <Fact name="Written every" text={formatDuration(intervalMs)} />
        <Fact
          name="Last proven by a restore"
          text={(provenAt === undefined ? "not yet" : formatTime(provenAt)) +
            (flaw === undefined ? "" : "; the last check has found a flaw")}
          isBad={flaw !== undefined}
        />
      </dl>
      {intervalMs <= everyMs ? null : (
        <p class="hint">
          That is less often than <code>--archive-every</code> says, with{" "}
          {formatNumberOf(waitingDatabases, "database")} in line. <code>--archive-requests</code> allows more.
        </p>
      )}
    </section>
  );
}

/** Rounds the lag up to whole seconds, because it is redrawn several times per second. */
function wordBehind({ behindMs, problem }: ArchiveInfo): string {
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
