/** The headers that connect a fleet's nodes with the proxy rules from `walraft fleet routes`. */

/** On status 421, the name of the cluster to which the proxy may send the same request. */
export const ROUTE_HEADER = "walraft-route";

/** The proxy adds this header to the requests for which it follows `ROUTE_HEADER`. */
export const FOLLOWS_HEADER = "walraft-follows-routes";
