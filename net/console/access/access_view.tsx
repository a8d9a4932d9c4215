import type { ViewProps } from "../session.ts";
import { BackupPanel } from "./backup_panel.tsx";
import { QuotasPanel } from "./quotas_panel.tsx";
import { TokensPanel } from "./tokens_panel.tsx";
import "./access.css";

export function AccessView(props: ViewProps) {
  const { client, database, me } = props;
  return (
    <div class="access">
      <div>
        <BackupPanel {...props} />
        {me.role === "admin" ? <QuotasPanel client={client} database={database} /> : null}
      </div>
      {me.role === "admin" ? <TokensPanel client={client} me={me} database={database} /> : null}
    </div>
  );
}
