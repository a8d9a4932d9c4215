/** Inspects a file for an import, and keeps the user's choices across inspections. */
import { useMemo, useRef, useState } from "preact/hooks";
import type { Database } from "../../client/mod.ts";
import { nameColumns } from "../../tabular/csv_layout.ts";
import { inspectFile } from "../../tabular/inspect_file.ts";
import {
  CHOSEN,
  type ColumnType,
  type FileSource,
  type Inspection,
  type Question,
  type ReadOptions,
  withResponse,
} from "../../tabular/tabular_types.ts";
import { readTable } from "../../tabular/target_table.ts";
import { useLoaded } from "../parts/use_loaded.ts";

export interface ImportChoices {
  /** The latest inspection, with the user's column names and types. */
  readonly plan: Inspection | undefined;
  readonly error: unknown;
  /** Whether `plan` does not reflect the latest choice yet. */
  readonly isReading: boolean;
  readonly encoding: string | undefined;
  /** Whether the first row holds the column names. Undefined unless the file is CSV. */
  readonly hasHeader: boolean | undefined;
  readonly setEncoding: (encoding: string | undefined) => void;
  readonly respond: (option: Question["option"], value: string) => void;
  readonly rename: (position: number, name: string) => void;
  readonly setType: (position: number, type: ColumnType) => void;
  /** Discards all choices, for another file. */
  readonly reset: () => void;
}

/** The responses to these questions can change the file's column names. */
const RENAMING: readonly Question["option"][] = ["header", "skip", "comment"];
/** The responses to these questions select entirely different columns. */
const REPLACING: readonly Question["option"][] = ["delimiter", "key"];

/** @param table the table to append to, or undefined to create one */
export function useImportPlan(
  source: FileSource | undefined,
  database: Database,
  table: string | undefined,
): ImportChoices {
  const [options, setOptions] = useState<ReadOptions>({});
  // These choices are keyed by position, so that they outlast a change of the file's column names.
  const [names, setNames] = useState<ReadonlyMap<number, string>>(new Map());
  const [types, setTypes] = useState<ReadonlyMap<number, ColumnType>>(new Map());
  const fileNames = useRef<readonly string[]>(undefined);
  const { value, error, isLoading } = useLoaded(async (signal) => {
    if (source === undefined) return undefined;
    const target = table === undefined ? undefined : await readTable(database, table, { signal });
    const inspect = (more: ReadOptions) => inspectFile(source, { ...options, ...more, target }, { signal });
    const known = types.size === 0 ? [] : fileNames.current ?? namesOf(await inspect({}));
    const chosen = known.flatMap((name, at) => types.has(at) ? [[name, types.get(at)!] as const] : []);
    const found = await inspect({ types: { ...options.types, ...Object.fromEntries(chosen) } });
    if (!signal.aborted) fileNames.current = namesOf(found);
    return { source, found };
  }, [source, options, types]);
  const found = value?.source === source ? value?.found : undefined;
  const plan = useMemo(() =>
    found && {
      ...found,
      questions: [...found.questions, ...table === undefined ? blobQuestions(found) : []],
      columns: found.columns.map((column) => ({
        ...column,
        name: names.get(column.position) ?? column.name,
        type: (isLoading || error !== undefined) && types.get(column.position) || column.type,
      })),
    }, [found, names, types, isLoading]);
  const changeLayout = ({ types: _, ...next }: ReadOptions) => {
    fileNames.current = undefined;
    setOptions(next);
  };
  const changeColumns = (next: ReadOptions) => {
    changeLayout(next);
    setNames(new Map());
    setTypes(new Map());
  };
  return {
    plan,
    error: isLoading ? undefined : error,
    isReading: source !== undefined && isLoading,
    encoding: options.encoding,
    hasHeader: found?.layout.format === "csv" ? options.header ?? found.layout.header : undefined,
    setEncoding: (encoding) => changeLayout(encoding === undefined ? {} : { encoding }),
    respond: (option, response) => {
      const change = REPLACING.includes(option)
        ? changeColumns
        : RENAMING.includes(option)
        ? changeLayout
        : setOptions;
      change(withResponse(options, option, response));
    },
    rename: (position, name) => setNames(new Map(names).set(position, name)),
    setType: (position, type) => setTypes(new Map(types).set(position, type)),
    reset: () => changeColumns({}),
  };
}

function namesOf({ layout: { names } }: Inspection): string[] {
  return nameColumns(names, names.length);
}

/** Matches a blob as a CSV export writes it. A long example is truncated. */
const BLOB_EXAMPLE = /^x'[0-9a-f]*['…]$/i;

/** Asks about each text column of a CSV file that appears to hold blobs. */
function blobQuestions({ layout, columns }: Inspection): Question[] {
  if (layout.format !== "csv") return [];
  return columns.filter(({ why, examples }) =>
    why !== CHOSEN && examples.length > 0 && examples.every((example) => BLOB_EXAMPLE.test(example))
  ).map(({ name, examples }) => ({
    option: "type",
    text: `column ${JSON.stringify(name)} has ${examples[0]}, which may be a blob`,
    choices: [
      { value: `${name}=blob`, meaning: "store the values as blobs" },
      { value: `${name}=text`, meaning: "keep the values as written" },
    ],
  }));
}
