/**
 * Version of the code that `walraft deploy` bundles with each module. Raise it once in every release that fixes that code:
 * `walraft modules` advises redeploying modules with a lower one. Nodes store it but do not act on it. A module without it has version 1.
 */
export const LIBRARY_VERSION = 2;
