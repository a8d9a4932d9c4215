/**
 * The version of the library code that `walraft deploy` bundles with each module. If a release fixes the
 * library code, increase this number by one. `walraft modules` then recommends redeploying older modules.
 * Nodes store the version but do not act on it. A module with no recorded version counts as version 1.
 */
export const LIBRARY_VERSION = 6;
