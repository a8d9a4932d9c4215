import { useEffect, useState } from "preact/hooks";

export const VIEWS = ["data", "sql", "code", "timeline", "statements", "cluster", "access"] as const;
export type ViewName = (typeof VIEWS)[number];

/**
 * The location encoded in the URL fragment, such as `#/data/shop/person`. It supports bookmarks and browser
 * history.
 */
export interface Place {
  readonly view: ViewName;
  readonly database: string | undefined;
  /** View-specific segments, such as the table name. */
  readonly rest: readonly string[];
}

export function toPlace(hash: string): Place {
  const [view, database, ...rest] = hash.replace(/^#?\/?/, "").split("/").map(decodePart);
  return {
    view: VIEWS.find((name) => name === view) ?? "cluster",
    database: database === "" ? undefined : database,
    rest,
  };
}

export function toHash({ view, database, rest }: Place): string {
  return `#/${[view, database ?? "", ...rest].map(encodeURIComponent).join("/")}`;
}

export function go(place: Place): void {
  location.hash = toHash(place);
}

/** Like `go`, but replaces the current entry in the browser's history. */
export function redirect(place: Place): void {
  location.replace(toHash(place));
}

export function usePlace(): Place {
  const [place, setPlace] = useState(() => toPlace(location.hash));
  useEffect(() => {
    const change = () => setPlace(toPlace(location.hash));
    addEventListener("hashchange", change);
    return () => removeEventListener("hashchange", change);
  }, []);
  return place;
}

function decodePart(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
