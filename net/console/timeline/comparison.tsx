import { useState } from "preact/hooks";
import type { Database, DatabaseInfo, DiffOptions, PastChange } from "../../client/mod.ts";
import { describePointInTime } from "../frame/point_in_time.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { TextField } from "../parts/text_field.tsx";
import { toHash } from "../place.ts";
import { AUTOMATIC_BYTES_MAX } from "./change_summary.ts";
import { type PointInTime, toAsOf, toRest } from "./selected_time.ts";
import { DiffView } from "./diff_view.tsx";

const TITLES = {
  then: "This change",
  since: "Later changes",
  other: "Compare with a database",
};
type Way = keyof typeof TITLES;

interface ComparisonProps {
  readonly database: Database;
  /** The database's details, or undefined if the database was dropped. */
  readonly info: DatabaseInfo | undefined;
  /** The selected change, or undefined for the present. */
  readonly pointInTime: PointInTime | undefined;
  readonly before: PastChange | undefined;
}

interface Sides {
  readonly options: DiffOptions;
  /** A description of the two states being compared. */
  readonly words: string;
}

/** Compares the selected state with the previous state, the current state or another database. */
export function Comparison(props: ComparisonProps) {
  const { database, info, pointInTime, before } = props;
  const [selectedWay, setSelectedWay] = useState<Way>("then");
  const [other, setOther] = useState<string>();
  const [asked, setAsked] = useState<string>();
  const isPossible = { then: before, since: pointInTime && info, other: pointInTime ?? info };
  const ways = (Object.keys(TITLES) as Way[]).filter((way) => isPossible[way] !== undefined);
  const way = ways.includes(selectedWay) ? selectedWay : ways[0];
  const sides = sidesOf(way, props, other);
  const key = JSON.stringify(sides?.options);
  const mayRun = way === "other" || asked === key ||
    (info !== undefined && info.bytes <= AUTOMATIC_BYTES_MAX);
  return (
    <>
      <div class="parts" role="group" aria-label="Comparison">
        {ways.map((each) => (
          <button
            key={each}
            type="button"
            aria-pressed={each === way}
            onClick={() => setSelectedWay(each)}
          >
            {TITLES[each]}
          </button>
        ))}
      </div>
      {way === "other" ? <OtherForm onChoose={setOther} /> : null}
      {sides === undefined ? null : (
        <p class="quiet">
          {sides.words}. {way === "then"
            ? (
              <a href={toHash({ view: "timeline", database: database.name, rest: toRest(before) })}>
                Go to the previous state
              </a>
            )
            : null}
        </p>
      )}
      {sides === undefined
        ? null
        : mayRun
        ? <DiffView key={key} database={database} options={sides.options} />
        : (
          <p>
            <button type="button" onClick={() => setAsked(key)}>Compare</button>{" "}
            <span class="hint">
              This reads both versions in full{info && `, about ${formatBytes(info.bytes)} each`}.
            </span>
          </p>
        )}
    </>
  );
}

function sidesOf(
  way: Way | undefined,
  { database, pointInTime, before }: ComparisonProps,
  other: string | undefined,
): Sides | undefined {
  const describe = (each: PointInTime | undefined) =>
    each === undefined ? "now" : describePointInTime(each.time.toISOString(), new Date());
  const asOf = pointInTime && toAsOf(pointInTime);
  if (way === "then") {
    return {
      options: { fromAsOf: before && toAsOf(before), asOf },
      words: `From ${describe(before)} to ${describe(pointInTime)}`,
    };
  }
  if (way === "since") {
    return {
      options: { fromAsOf: asOf },
      words: `From ${describe(pointInTime)} to now: the changes that a rollback would undo`,
    };
  }
  if (way === undefined || other === undefined) return undefined;
  return {
    options: { from: other, asOf },
    words: `From ${other} now to ${database.name} ${pointInTime ? "at " : ""}${describe(pointInTime)}`,
  };
}

function OtherForm({ onChoose }: { readonly onChoose: (name: string) => void }) {
  const [name, setName] = useState("");
  const submit = (event: Event) => {
    event.preventDefault();
    onChoose(name.trim());
  };
  return (
    <form class="other" onSubmit={submit}>
      <TextField label="Other database" value={name} required spellcheck={false} onChange={setName} />
      <button type="submit">Compare</button>
    </form>
  );
}
