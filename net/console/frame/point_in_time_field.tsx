import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { type Client, isWalraftError } from "../../client/mod.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { Popover } from "../parts/popover.tsx";
import {
  describePointInTime,
  proposePointInTime,
  readPointInTime,
  secondAfter,
  toLocalInput,
} from "./point_in_time.ts";

const MINUTE_MS = 60_000;
const AGO = [
  ["1 minute ago", MINUTE_MS],
  ["10 minutes ago", 10 * MINUTE_MS],
  ["1 hour ago", 60 * MINUTE_MS],
  [
    "1 day ago",
    1_440 * MINUTE_MS,
  ],
] as const;

interface PointInTimeFieldProps {
  readonly client: Client;
  readonly database: string;
  readonly asOf: string | number | undefined;
  readonly onChange: (asOf: string | undefined) => void;
}

/** Switches between the present and an earlier point in time. */
export function PointInTimeField({ client, database, asOf, onChange }: PointInTimeFieldProps) {
  return (
    <Popover
      class="as-of"
      name="Point in time"
      label={
        <>
          <span class="quiet">As of</span>
          <span>{asOf === undefined ? "now" : describePointInTime(asOf, new Date())}</span>
        </>
      }
    >
      {(close) => (
        <PointInTimeForm
          client={client}
          database={database}
          asOf={asOf}
          onChange={(next) => {
            onChange(next);
            close();
          }}
        />
      )}
    </Popover>
  );
}

function PointInTimeForm({ client, database, asOf, onChange }: PointInTimeFieldProps) {
  const [chosen, setInput] = useState<string>();
  const [problem, setProblem] = useState<string>();
  const [isBusy, setIsBusy] = useState(false);
  const { value: info } = useLoaded((signal) => client.describeDatabase(database, { signal }), [
    client,
    database,
  ]);
  const oldest = info?.historyTime;
  const end = useRef(new AbortController());
  useEffect(() => () => end.current.abort(), []);
  const input = chosen ?? proposePointInTime(asOf, oldest, new Date());
  const show = async (event: Event) => {
    event.preventDefault();
    const read = readPointInTime(input, new Date());
    if ("problem" in read) return setProblem(read.problem);
    setIsBusy(true);
    try {
      await client.database(database).query("SELECT 1", [], {
        asOf: read.asOf,
        signal: end.current.signal,
      });
      onChange(read.asOf);
    } catch (error) {
      if (end.current.signal.aborted) return;
      setProblem(
        isWalraftError(error, "view_expired")
          ? "No history is available for that time. walraft status shows what limits it."
          : isWalraftError(error, "database_not_found")
          ? `Database ${database} did not exist at that time.`
          : messageOf(error),
      );
      setIsBusy(false);
    }
  };
  return (
    <form onSubmit={show}>
      <p>View the databases as they were at an earlier time.</p>
      <label class="field">
        <span>Local time</span>
        <input
          type="datetime-local"
          step="1"
          min={oldest === undefined ? undefined : toLocalInput(secondAfter(oldest))}
          required
          value={input}
          onInput={(event) => setInput(event.currentTarget.value)}
        />
      </label>
      <Choices oldest={oldest} onChoose={setInput} />
      {oldest === undefined ? null : (
        <p class="hint">
          History for {database} goes back to{" "}
          {describePointInTime(oldest.toISOString(), new Date())}. Retention is set by <code>--retain</code>.
        </p>
      )}
      {problem === undefined ? null : <p role="alert">{problem}</p>}
      <div class="buttons">
        {asOf === undefined
          ? null
          : <button type="button" onClick={() => onChange(undefined)}>Back to now</button>}
        <button type="submit" class="primary" disabled={isBusy}>Apply</button>
      </div>
    </form>
  );
}

interface ChoicesProps {
  /** The start of the available history. Shortcuts to earlier times are hidden. */
  readonly oldest: Date | undefined;
  readonly onChoose: (input: string) => void;
}

function Choices({ oldest, onChoose }: ChoicesProps) {
  const nowMs = Date.now();
  return (
    <div class="choices">
      {AGO.filter(([, ms]) => oldest === undefined || nowMs - ms > oldest.getTime()).map(([name, ms]) => (
        <button
          key={name}
          type="button"
          class="bare"
          onClick={() => onChoose(toLocalInput(new Date(Date.now() - ms)))}
        >
          {name}
        </button>
      ))}
    </div>
  );
}
