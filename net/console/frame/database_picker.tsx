import { useEffect, useId, useRef, useState } from "preact/hooks";
import type { DatabaseInfo } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatCount } from "../parts/format.ts";
import { Popover } from "../parts/popover.tsx";
import { findDatabases } from "./find_databases.ts";

const SHOWN_MAX = 100;

interface DatabasePickerProps {
  readonly databases: readonly DatabaseInfo[] | undefined;
  readonly chosen: string | undefined;
  readonly onOpen: () => void;
  readonly onChoose: (name: string) => void;
  /** Starts creating a database. Undefined if the token lacks permission to do so. */
  readonly onCreate: (() => void) | undefined;
}

export function DatabasePicker({ databases, chosen, onOpen, onChoose, onCreate }: DatabasePickerProps) {
  return (
    <Popover
      class="picker"
      name="Database"
      onOpen={onOpen}
      label={
        <>
          <span class="quiet">Database</span>
          <span class="name">{chosen ?? (databases === undefined ? "…" : "none")}</span>
        </>
      }
    >
      {(close) => (
        <>
          <DatabaseList
            databases={databases ?? []}
            chosen={chosen}
            onChoose={(name) => {
              close();
              onChoose(name);
            }}
          />
          {onCreate === undefined ? null : (
            <button
              type="button"
              onClick={() => {
                close();
                onCreate();
              }}
            >
              New database
            </button>
          )}
        </>
      )}
    </Popover>
  );
}

type DatabaseListProps = Pick<DatabasePickerProps, "chosen" | "onChoose"> & {
  readonly databases: readonly DatabaseInfo[];
};

function DatabaseList({ databases, chosen, onChoose }: DatabaseListProps) {
  const [text, setText] = useState("");
  const [marked, setMarked] = useState<string | undefined>(chosen);
  const input = useRef<HTMLInputElement>(null);
  const list = useRef<HTMLUListElement>(null);
  const listId = useId();
  const { shown, more } = findDatabases(databases, text, SHOWN_MAX, chosen);
  const at = shown.findIndex(({ name }) => name === marked);
  useEffect(() => input.current?.focus(), []);
  useEffect(() => {
    list.current?.querySelector("[aria-selected=true]")?.scrollIntoView({ block: "nearest" });
  }, [marked]);
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step !== undefined) {
      event.preventDefault();
      setMarked(shown[Math.min(shown.length - 1, Math.max(0, at + step))]?.name);
    }
    const name = (shown[at] ?? shown[0])?.name;
    if (event.key === "Enter" && name !== undefined) onChoose(name);
  };
  return (
    <>
      <input
        ref={input}
        type="search"
        list={undefined}
        role="combobox"
        aria-expanded="true"
        aria-controls={listId}
        aria-activedescendant={at < 0 ? undefined : `${listId}-${at}`}
        aria-label="Find a database"
        placeholder={databases.length > 1 ? `Search ${formatCount(databases.length)} databases` : "Search"}
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setMarked(undefined);
        }}
        onKeyDown={onKeyDown}
      />
      <ul ref={list} id={listId} role="listbox" aria-label="Databases">
        {shown.map(({ name, bytes }, i) => (
          <li
            key={name}
            id={`${listId}-${i}`}
            role="option"
            aria-selected={i === Math.max(0, at)}
            onClick={() => onChoose(name)}
          >
            <span class="name">{name}</span>
            <span class="quiet">{formatBytes(bytes)}</span>
          </li>
        ))}
      </ul>
      {shown.length > 0 ? null : (
        <p class="quiet">
          {databases.length === 0 ? "No databases yet." : "No matching databases."}
        </p>
      )}
      {more === 0 ? null : <p class="quiet">{formatCount(more)} more; type to narrow the list</p>}
    </>
  );
}
