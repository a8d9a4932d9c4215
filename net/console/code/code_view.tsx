import { useEffect, useMemo } from "preact/hooks";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { useMount } from "../mounts/use_mount.ts";
import { useLive } from "../parts/use_live.ts";
import { hasCallPermission, hasPermission, type ViewProps } from "../session.ts";
import { useStatistics } from "../statements/use_statistics.ts";
import { listReader } from "./built_in_reader.ts";
import { JobsPanel } from "./jobs_panel.tsx";
import { readModules } from "./module_list.ts";
import { ModulesPanel } from "./modules_panel.tsx";
import "./code.css";

/** Shows a database's modules, timers and jobs. */
export function CodeView(props: ViewProps) {
  const { database = "main", me } = props;
  if (database === SETTINGS_DATABASE) {
    return <p class="quiet">{database} stores the cluster's settings and cannot have procedures or jobs.</p>;
  }
  if (hasPermission(me, "read", database)) return <CodePanels {...props} />;
  return <p class="quiet">This token is not allowed to view procedures and jobs in {database}.</p>;
}

function CodePanels({ client, database: name, asOf, me, onDatabasesChanged }: ViewProps) {
  const database = useMemo(() => client.database(name ?? "main"), [client, name]);
  const isNow = asOf === undefined;
  const { rejectsWrites } = useMount();
  const mayWrite = isNow && !rejectsWrites;
  const modules = useLive(
    (signal) => readModules(listReader(database, asOf, signal)),
    [database, asOf],
    isNow,
  );
  const statistics = useStatistics(client, database.name);
  const isNew = name === undefined && (modules.value?.length ?? 0) > 0;
  useEffect(() => {
    // Reload the database list, because `walraft deploy` just created the first database.
    if (isNew) onDatabasesChanged();
  }, [isNew]);
  return (
    <div class="code">
      <ModulesPanel
        {...{ database, asOf, modules }}
        statistics={isNow ? statistics.value : undefined}
        mayDeploy={mayWrite && hasPermission(me, "schema", database.name)}
        mayCall={(module) => mayWrite && hasCallPermission(me, module, database.name)}
        needsToken={me.needsToken}
      />
      <JobsPanel
        {...{ database, asOf }}
        mayChange={mayWrite && hasCallPermission(me, "jobs", database.name)}
      />
    </div>
  );
}
