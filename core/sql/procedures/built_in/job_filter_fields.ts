/** The fields that select jobs. The client imports them too, so this file imports nothing. */
export const FILTER: readonly string[] = ["id", "names", "state", "after"];
