/**
 * The version of the library code that `walraft deploy` bundles with each module. Increment it once in any
 * release that fixes the library code. `walraft modules` then recommends redeploying older modules. Nodes
 * store the version but do not act on it. A module with no recorded version counts as version 1.
 */
export const LIBRARY_VERSION = 2;
