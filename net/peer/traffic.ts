import type { PeerTraffic } from "../../core/base/ports.ts";

/** Cumulative byte counts for all of a transport's connections, including closed ones. */
export class Traffic implements PeerTraffic {
  sentBytes = 0;
  receivedBytes = 0;
}
