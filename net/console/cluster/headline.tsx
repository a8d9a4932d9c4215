import type { MemberTraffic } from "../../client/mod.ts";
import { diskWarnings } from "../../client/cluster/disk_report.ts";
import { summaryOf } from "./overview.ts";
import { useWatched } from "./use_watched.ts";

/** Summarizes the cluster's health and suggests fixes for any problems. */
export function Headline({ members }: { readonly members: readonly MemberTraffic[] }) {
  const overview = useWatched((watched) => watched.overview);
  const isLost = useWatched((watched) => watched.connection === "lost");
  const trouble = [
    ...useWatched((watched) => watched.trouble).map(({ text }) => text),
    ...diskWarnings(members),
  ];
  if (overview === undefined) return null;
  const { mood, title, meaning } = isLost
    ? {
      mood: "bad",
      title: "No response from any node",
      meaning: "Check your connection and that the nodes are running. This page keeps retrying.",
    }
    : summaryOf(overview);
  return (
    <div class={`headline ${mood === "good" && trouble.length > 0 ? "warn" : mood}`} role="status">
      <h1>{title}</h1>
      <p>{meaning}</p>
      {trouble.length === 0 ? null : (
        <ul aria-label="Problems">
          {trouble.map((text) => <li key={text}>{sentence(text)}</li>)}
        </ul>
      )}
    </div>
  );
}

function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;
}
