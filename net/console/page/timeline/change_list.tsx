import { useState } from "preact/hooks";
import type { PastChange } from "../../../client/mod.ts";
import { readMoment, toLocalInput } from "../frame/moment.ts";
import { formatBytes, formatClock, formatDay } from "../parts/format.ts";
import { isSameMoment, type Moment } from "./chosen_moment.ts";

interface ChangeListProps {
  /** The oldest first. */
  readonly changes: readonly PastChange[];
  /** Undefined: now. */
  readonly moment: Moment | undefined;
  readonly exists: boolean;
  readonly onChoose: (moment: Moment | undefined) => void;
  /** Undefined: the list has the newest changes. */
  readonly onNewest: (() => void) | undefined;
}

/** The newest change first, each with a bar for what it wrote. */
export function ChangeList({ changes, moment, exists, onChoose, onNewest }: ChangeListProps) {
  const bytesMax = Math.max(1, ...changes.map(({ bytes }) => bytes));
  const days = Map.groupBy(changes.toReversed(), ({ time }) => formatDay(time));
  return (
    <>
      <div class="moments">
        {!exists ? null : (
          <button
            type="button"
            class="stop"
            aria-pressed={moment === undefined}
            onClick={() => onChoose(undefined)}
          >
            Now
          </button>
        )}
        {/* It keeps its room: the list does not move under the pointer when somebody writes. */}
        <button type="button" class="link newest" disabled={onNewest === undefined} onClick={onNewest}>
          Show the newest changes
        </button>
        {[...days].map(([day, ofDay]) => (
          <section key={day} aria-label={day}>
            <h2>{day === formatDay(new Date()) ? "Today" : day}</h2>
            {ofDay.map((change) => (
              <button
                key={`${change.index} ${change.time.getTime()}`}
                type="button"
                class={`stop ${change.source}`}
                title={`From the ${change.source}`}
                aria-pressed={isSameMoment(change, moment)}
                onClick={() => onChoose(change)}
              >
                {formatClock(change.time)}
                <span class="written">
                  {/* By the root: a small change stays visible beside an import. */}
                  <span style={{ width: `${100 * Math.sqrt(change.bytes / bytesMax)}%` }} />
                </span>
                <span class="quiet number">{formatBytes(change.bytes)}</span>
              </button>
            ))}
          </section>
        ))}
      </div>
      <p class="hint">
        {changes.length === 0
          ? "No change is known."
          : "Older changes are taken together; look before a time to tell them apart."}
        {changes.some(({ source }) => source === "archive") ? " Grey ones are in the archive." : (
          <>
            {" "}Nodes keep the past with <code>--retain</code> and <code>--archive</code>.
          </>
        )}
      </p>
    </>
  );
}

export function UntilForm({ onChoose }: { readonly onChoose: (time: string) => void }) {
  const [input, setInput] = useState(() => toLocalInput(new Date()));
  const [problem, setProblem] = useState<string>();
  const submit = (event: Event) => {
    event.preventDefault();
    const read = readMoment(input, new Date());
    setProblem("problem" in read ? read.problem : undefined);
    if ("moment" in read) onChoose(read.moment);
  };
  return (
    <form class="until" onSubmit={submit}>
      <label class="field">
        <span>Changes before</span>
        <input
          type="datetime-local"
          step="1"
          required
          value={input}
          onInput={(event) => setInput(event.currentTarget.value)}
        />
      </label>
      <button type="submit">Look</button>
      {problem === undefined ? null : <p role="alert">{problem}</p>}
    </form>
  );
}
