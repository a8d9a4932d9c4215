/** A range of names in byte order. An omitted field imposes no bound. */
export interface NameRange {
  readonly prefix?: string | undefined;
  /** Exclusive lower bound, usually the last name on the previous page. */
  readonly after?: string | undefined;
  /** Maximum number of names. */
  readonly limit?: number | undefined;
}

/** Returns the items within the range. The list must be sorted by name. */
export function inRange<T extends { readonly name: string }>(
  list: readonly T[],
  { prefix = "", after = "", limit }: NameRange,
): T[] {
  return list.filter(({ name }) => name > after && name.startsWith(prefix)).slice(0, limit);
}
