import type { DatabaseTraffic } from "../../client/mod.ts";
import { formatRate } from "../parts/format.ts";
import { toHash } from "../place.ts";

const SHOWN_MAX = 8;

/** Lists the active databases, busiest first. */
export function BusyDatabases({ databases }: { readonly databases: readonly DatabaseTraffic[] }) {
  return (
    <section class="busy">
      <h2>Busiest databases</h2>
      {databases.length === 0 ? <p class="quiet">No traffic in the last minute.</p> : (
        <table>
          <thead>
            <tr>
              <th scope="col">Database</th>
              <th scope="col" class="number">Writes/s</th>
              <th scope="col" class="number">Reads/s</th>
            </tr>
          </thead>
          <tbody>
            {databases.slice(0, SHOWN_MAX).map(({ name, reads, writes }) => (
              <tr key={name}>
                <td class="name">
                  <a href={toHash({ view: "cluster", database: name, rest: [] })}>{name}</a>
                </td>
                <td class="number">{formatRate(writes)}</td>
                <td class="number">{formatRate(reads)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
