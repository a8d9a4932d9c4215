/**
 * The version of the code that `walraft deploy` bundles with each module. Increment it once in every release
 * that fixes that code, so that `walraft modules` recommends redeploying older modules. Nodes store the
 * version but do not act on it. A module with no recorded version counts as version 1.
 */
export const LIBRARY_VERSION = 2;
