/** Chooses a target cluster for each database. A weight is a size in bytes, or 1 if only the count matters. */

export interface Weighted {
  readonly name: string;
  readonly cluster: string;
  readonly weight: number;
}

/** The total weight of each cluster that may receive databases. */
export type Loads = ReadonlyMap<string, number>;
/** The target of each database that must move. */
export type Targets = Map<string, string>;

interface Bin {
  readonly name: string;
  load: number;
  /** The databases that may move, lightest first. */
  readonly databases: Weighted[];
}

/** Clusters are balanced if they differ by at most this part of the larger one. */
const TOLERANCE = 0.1;

/** Assigns the databases that are in none of the clusters: the heaviest first, each to the lightest cluster. */
export function spread(databases: readonly Weighted[], loads: Loads): Targets {
  const bins = [...loads].map(([name, load]) => ({ name, load }));
  const targets: Targets = new Map();
  for (const { name, cluster, weight } of databases.toSorted((a, b) => b.weight - a.weight)) {
    if (loads.has(cluster)) continue;
    const lightest = bins.reduce((least, bin) => bin.load < least.load ? bin : least);
    // Empty databases must not all go to one cluster.
    lightest.load += Math.max(1, weight);
    targets.set(name, lightest.name);
  }
  return targets;
}

/**
 * Moves few databases, until the clusters are balanced or no single move helps. A second run therefore moves nothing.
 * Among equal weights, it prefers the databases that come last.
 */
export function balance(databases: readonly Weighted[], loads: Loads): Targets {
  const sorted = databases.filter(({ weight }) => weight > 0).sort((a, b) => a.weight - b.weight);
  const bins = [...loads].map(([name, load]) => ({
    name,
    load,
    databases: sorted.filter(({ cluster }) => cluster === name),
  }));
  const targets: Targets = new Map();
  // Every move lowers the sum of the squared loads, so the loop ends.
  for (let next = nextMove(bins); next !== undefined; next = nextMove(bins)) {
    const { from, to, at } = next;
    const database = from.databases.splice(at, 1)[0]!;
    to.databases.splice(countUpTo(to.databases, database.weight), 0, database);
    from.load -= database.weight;
    to.load += database.weight;
    if (to.name === database.cluster) targets.delete(database.name);
    else targets.set(database.name, to.name);
  }
  return targets;
}

export function isBalanced(first: number, second: number): boolean {
  return Math.abs(first - second) <= TOLERANCE * Math.max(first, second);
}

/** Finds the database that brings the lightest cluster or a heavy one closest to the mean. */
function nextMove(bins: readonly Bin[]): { from: Bin; to: Bin; at: number } | undefined {
  const heaviestFirst = bins.toSorted((a, b) => b.load - a.load);
  const to = heaviestFirst.at(-1)!;
  const mean = bins.reduce((sum, { load }) => sum + load, 0) / bins.length;
  for (const from of heaviestFirst.filter(({ load }) => !isBalanced(load, to.load))) {
    const gap = from.load - to.load;
    const ideal = from.load > mean ? Math.min(from.load - mean, mean - to.load) : gap / 2;
    const weightAt = (at: number): number => from.databases[at]?.weight ?? Infinity;
    const below = countUpTo(from.databases, ideal) - 1;
    const above = countUpTo(from.databases, weightAt(below + 1)) - 1;
    // A database of almost the whole gap would only make the two clusters change places.
    const [at] = [below, above].filter((each) => weightAt(each) <= (1 - TOLERANCE) * gap)
      .sort((a, b) => Math.abs(weightAt(a) - ideal) - Math.abs(weightAt(b) - ideal));
    if (at !== undefined) return { from, to, at };
  }
  return undefined;
}

/** Returns the number of databases with at most this weight. */
function countUpTo(sorted: readonly Weighted[], weight: number): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]!.weight <= weight) low = middle + 1;
    else high = middle;
  }
  return low;
}
