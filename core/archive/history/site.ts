/** Where a data directory is stored. A copy has the same contents as its original, but a different site. */
export interface Site {
  /** The host name. */
  readonly host: string;
  /** Identifies the operating system installation. Most containers have no such identifier. */
  readonly machine?: string | undefined;
  /** Identifies the running kernel, which all containers on a host share. See also `isAnonymous`. */
  readonly boot: string;
  /** Identifies the file system until the next boot. */
  readonly device: string;
  /**
   * Identifies the directory within its file system. Renaming the directory preserves this value, but a copy
   * gets a new one.
   */
  readonly directory: string;
  readonly path: string;
  /** Identifies the set of mounts in which `path` is valid. */
  readonly mounts: string;
}

/** The interface to the operating system for locating data directories. */
export interface Sites {
  /** The site of this node's data directory. */
  own(): Site;
  /**
   * Returns whether a node is running in another data directory, or undefined if this host cannot see that
   * directory.
   */
  isInUse(other: Site): boolean | undefined;
}

/**
 * Whether two sites are the same data directory. A directory keeps its site across a restart, a rename, a
 * reboot or the recreation of a container. A copy or a disk snapshot has a different site.
 */
export function isSameSite(a: Site, b: Site): boolean {
  if (a.directory !== b.directory || isAnonymous(a) || isAnonymous(b)) return false;
  if (a.boot === b.boot) return a.device === b.device;
  // Comparing host names is not enough, because a pod started from a volume snapshot has the same host name
  // as the original pod.
  return a.host !== "" && a.host === b.host && a.machine !== undefined && a.machine === b.machine;
}

/** Whether the site could be on any machine. Version 0.4.0 recorded an empty `host`, `boot` and `mounts`. */
export function isAnonymous({ boot }: Site): boolean {
  return boot === "";
}

export function isSite(value: unknown): value is Site {
  const { host, boot, device, directory, path, mounts } = (value ?? {}) as Partial<Site>;
  return [host, boot, device, directory, path, mounts].every((field) => typeof field === "string");
}
