import type { DatabaseLocation, FleetInfo } from "../../client/mod.ts";
import { formatTime } from "../parts/format.ts";
import { type Place, toHash } from "../place.ts";
import { consoleOf } from "./use_fleet.ts";
import "./fleet.css";

/** Names the cluster that the console shows, and links to the others. */
export function FleetBar({ fleet, place }: { readonly fleet: FleetInfo; readonly place: Place }) {
  const others = fleet.clusters.filter(({ name, state }) => name !== fleet.cluster && state !== "left");
  const hash = toHash({ view: place.view, database: undefined, rest: [] });
  return (
    <nav class="fleet" aria-label="Fleet">
      <span>
        Cluster <strong>{fleet.cluster}</strong> of fleet{" "}
        <span class="mono" title={fleet.id}>{fleet.id.slice(0, 8)}</span>. Only this cluster's databases and
        settings are shown.
      </span>
      {others.length === 0 ? null : (
        <span class="others">
          Other clusters:
          {others.map((cluster) => <a key={cluster.name} href={consoleOf(cluster, hash)}>{cluster.name}</a>)}
        </span>
      )}
      {fleet.problem === undefined ? null : <span role="alert">{fleet.problem}</span>}
    </nav>
  );
}

interface LocationNoteProps {
  readonly location: DatabaseLocation | undefined;
  readonly place: Place;
}

/** Links to the cluster that has the selected database, or explains where its earlier history is. */
export function LocationNote({ location, place }: LocationNoteProps) {
  const { cluster, arrival } = location ?? {};
  if (cluster !== undefined) {
    return (
      <div class="note" role="status">
        Database {place.database} is in cluster {cluster.name}.{" "}
        <a href={consoleOf(cluster, toHash(place))}>Open in cluster {cluster.name}</a>
      </div>
    );
  }
  if (arrival === undefined || place.view !== "timeline") return null;
  return (
    <div class="note" role="status">
      This timeline begins with the move from cluster {arrival.from} at{" "}
      {formatTime(arrival.time)}. Earlier history is in that cluster's archive.
    </div>
  );
}
