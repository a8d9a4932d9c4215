import type { Changes } from "./changes.ts";
import type { Cluster } from "./cluster.ts";
import type { Consumers } from "./consumers.ts";
import type { Databases } from "./databases.ts";
import type { Fleet } from "./fleet.ts";
import type { Live } from "./live.ts";
import type { MountAdmin, Mounts } from "./mounts.ts";
import type { Pages } from "./pages.ts";
import type { Replicas } from "./replicas.ts";
import type { Sql } from "./sql.ts";
import type { Witnesses } from "./witnesses.ts";

/**
 * Everything that a node offers to the protocols in `net/`. Code that needs only one part, such as `Sql`,
 * should depend on that part's interface.
 */
export interface NodeService
  extends
    Sql,
    Live,
    Databases,
    Changes,
    Pages,
    Cluster,
    Consumers,
    Replicas,
    Fleet,
    Mounts,
    MountAdmin,
    Witnesses {}
