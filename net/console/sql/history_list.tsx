import { formatTime } from "../parts/format.ts";
import type { HistoryEntry } from "./query_history.ts";

interface HistoryListProps {
  readonly history: readonly HistoryEntry[];
  readonly onChoose: (sql: string) => void;
  readonly onClear: () => void;
}

export function HistoryList({ history, onChoose, onClear }: HistoryListProps) {
  if (history.length === 0) return <p class="quiet">Nothing has run yet.</p>;
  return (
    <>
      <ul class="history-list">
        {history.map(({ sql, atMs }) => (
          <li key={atMs}>
            <button type="button" class="bare" title={sql.slice(0, 2_000)} onClick={() => onChoose(sql)}>
              <code>{sql.slice(0, 300)}</code>
              <small>{formatTime(new Date(atMs))}</small>
            </button>
          </li>
        ))}
      </ul>
      <p class="quiet">
        Kept in this browser only. <button type="button" class="link" onClick={onClear}>Clear</button>
      </p>
    </>
  );
}
