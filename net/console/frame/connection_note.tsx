import { useWatched } from "../cluster/use_watched.ts";

/** Shows a banner when the console has failed over to other nodes or cannot reach any node. */
export function ConnectionNote() {
  const connection = useWatched((watched) => watched.connection);
  const lost = useWatched(({ isServedByLost, servedBy }) => isServedByLost ? servedBy : undefined);
  const next = useWatched(({ overview }) =>
    overview?.members.find(({ state, info }) => state !== "unreachable" && info.id !== lost)?.info
  );
  const text = connection === "lost"
    ? "This page got no response from any node. It keeps retrying."
    : lost === undefined
    ? undefined
    : `Node ${lost}, which served this page, is unreachable. The console is using the other nodes.`;
  return (
    <div role="status" class={connection === "lost" ? "note lost" : "note"}>
      {text}
      {text === undefined || connection === "lost" || next === undefined ? null : (
        <>
          {" "}
          <a href={`${location.protocol}//${next.httpAddress}/console/${location.hash}`}>
            Open on node {next.id}
          </a>
        </>
      )}
    </div>
  );
}
