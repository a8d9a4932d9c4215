import { useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Client, DatabaseQuota } from "../../client/mod.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { QuotaDialog } from "./quota_dialog.tsx";
import { formatLimit, LIMIT_NAMES, LIMITS } from "./quota_text.ts";

const NOTHING = { sizeBytes: null, writesPerSecond: null, executorPercent: null } as const;

/** Lists the default limits, the selected database's limits, and every database that overrides the defaults. */
export function QuotasPanel(
  { client, database }: { readonly client: Client; readonly database: string | undefined },
) {
  const { value: quotas, error, reload } = useLoaded((signal) => client.quotas({ signal }), [client]);
  const [edited, setEdited] = useState<DatabaseQuota>();
  const find = (name: string): DatabaseQuota =>
    quotas?.find((quota) => quota.database === name) ?? { database: name, ...NOTHING };
  const defaults = find("*");
  const others = (quotas ?? []).filter((quota) => quota.database !== "*" && quota.database !== database);
  const rows = [defaults, ...(database === undefined ? [] : [find(database)]), ...others];
  return (
    <section>
      <header class="panel-head">
        <h2>Limits</h2>
      </header>
      <p class="quiet">Requests that exceed a limit are rejected. Other databases are not affected.</p>
      {error === undefined ? null : <p role="alert">{messageOf(error)}</p>}
      {quotas === undefined ? null : (
        <table>
          <thead>
            <tr>
              <th scope="col">Database</th>
              {LIMIT_NAMES.map((limit) => <th key={limit} scope="col">{LIMITS[limit].name}</th>)}
              <th scope="col">
                <span class="unseen">Change</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {rows.map((quota) => (
              <tr key={quota.database}>
                <th scope="row">{quota.database === "*" ? "all databases" : quota.database}</th>
                {LIMIT_NAMES.map((limit) => (
                  <td
                    key={limit}
                    data-name={LIMITS[limit].name}
                    class={quota.database !== "*" && quota[limit] === null ? "quiet" : undefined}
                  >
                    {formatLimit(limit, quota[limit], defaults[limit])}
                  </td>
                ))}
                <td class="end">
                  <button
                    type="button"
                    aria-label={`Change limits for ${
                      quota.database === "*" ? "all databases" : quota.database
                    }`}
                    onClick={() => setEdited(quota)}
                  >
                    Change
                  </button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {edited === undefined ? null : (
        <QuotaDialog
          client={client}
          quota={edited}
          defaults={defaults}
          onChanged={reload}
          onClose={() => setEdited(undefined)}
        />
      )}
    </section>
  );
}
