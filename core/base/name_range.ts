/** A part of a list of names, in the order of their bytes. What is left out sets no bound. */
export interface NameRange {
  readonly prefix?: string | undefined;
  /** Only names behind this one: the last one of the page before. */
  readonly after?: string | undefined;
  /** The first so many. */
  readonly limit?: number | undefined;
}

/** The part of a list that is in the order of its names. */
export function inRange<T extends { readonly name: string }>(
  list: readonly T[],
  { prefix = "", after = "", limit }: NameRange,
): T[] {
  return list.filter(({ name }) => name > after && name.startsWith(prefix)).slice(0, limit);
}
