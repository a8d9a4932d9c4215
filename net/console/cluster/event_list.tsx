import { formatClock } from "../parts/format.ts";
import { useWatched } from "./use_watched.ts";

/** Lists the events since the page was opened, newest first. */
export function EventList() {
  const lines = useWatched((watched) => watched.eventLog.lines);
  return (
    <section class="event-list">
      <h2>Events</h2>
      {lines.length === 0
        ? (
          <p class="quiet">
            No events since this page was opened. Node failures and elections appear here.
          </p>
        )
        : null}
      <ol aria-live="polite">
        {lines.toReversed().map(({ id, at, mood, text }) => (
          <li key={id} class={mood}>
            <time dateTime={at.toISOString()}>{formatClock(at)}</time>
            <span>{text}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}
