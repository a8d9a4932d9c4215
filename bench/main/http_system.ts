import type { Usage } from "../support/usage.ts";
import type { Role, Workload } from "./workloads.ts";

/** A running three-node cluster with an HTTP API. Its tables are filled. */
export interface HttpSystem {
  readonly name: string;
  readonly ports: Readonly<Record<Role, number>>;
  /** The workloads to measure, with requests in this system's format. */
  readonly workloads: readonly Workload[];
  usage(): Promise<Omit<Usage, "clientCpuMs">>;
  /** Returns the first value of a linearizable query. */
  queryValue(sql: string): Promise<unknown>;
}
