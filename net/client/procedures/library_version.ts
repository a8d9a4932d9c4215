/**
 * The version of the library code that `walraft deploy` bundles with each module. Increment it once per
 * release if the release fixes that code, so that `walraft modules` recommends redeploying older modules.
 * Nodes store the version but do not act on it. A module with no recorded version counts as version 1.
 */
export const LIBRARY_VERSION = 2;
