/** The bodies of the routes in `fleet_routes.ts`. `core/service/fleet.ts` describes the steps. */
import { z } from "zod";
import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";
import { CLUSTER_NAME_PATTERN, CLUSTER_URLS_MAX, isClusterUrl } from "../../common/fleet_names.ts";

const name = z.string().regex(DATABASE_NAME_PATTERN);
const cluster = z.string().regex(CLUSTER_NAME_PATTERN);
const urls = z.array(z.string().refine(isClusterUrl, "must be an http:// or https:// URL without a path"))
  .min(1).max(
    CLUSTER_URLS_MAX,
  );
const move = z.string().min(1).max(64);
const repair = z.string().regex(/^[0-9a-z-]{1,64}$/);
const statement = z.strictObject({
  sql: z.string(),
  parameters: z.array(z.union([z.string(), z.number(), z.null()])),
});
const natural = z.int().min(0).max(2 ** 32 - 1);
const positive = natural.min(1);
const epoch = positive.max(99_999_999);
const pageSize = z.literal([512, 1024, 2048, 4096, 8192, 16384, 32768, 65536]);

function step<Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) {
  const timeout = z.int().min(1).max(LIMITS.requestMsMax).default(LIMITS.requestMsDefault);
  return z.strictObject({ step: z.literal(name), timeout_ms: timeout, ...shape });
}

export const FleetStepRequestBody = z.discriminatedUnion("step", [
  step("survey", {}),
  step("found", { cluster, urls }),
  step("join", { cluster, urls }),
  step("refresh", {}),
  step("admit", {}),
  step("advertise", { urls }),
  step("leave", { cluster }),
  step("replace", { cluster, urls, restores: z.boolean().optional() }),
  step("unfinished", {}),
  step("open", { move, name, to: cluster }),
  step("round", { move, round: positive }),
  step("read", { move, round: positive, chunk: natural }),
  step("seal", { move, round: positive }),
  step("release", { name, epoch }),
  step("stage", {
    move,
    name,
    to: cluster,
    from: cluster,
    fleet: z.string().max(64),
    size: pageSize,
    archived: z.boolean(),
  }),
  step("store", {
    move,
    sequence: natural,
    numbers: z.array(positive),
    pages: z.string().describe("Base64"),
    count: positive,
    digest: z.string().max(64),
  }),
  step("arrive", { move, name, epoch, count: natural, chunks: natural, receipt: move.optional() }),
  step("archive", { name, archived: z.boolean().optional() }),
  step("digest", { move, first: positive, count: positive, chunks: natural }),
  step("settle", { name, abort: z.boolean() }),
  step("close", { move }),
  step("vet", { bytes: z.int().min(0) }),
  step("settings", { move, receipt: move, sequence: natural, statements: z.array(statement).min(1) }),
  step("ping", { move, name }),
  step("hand_over", { name, to: cluster, ifUnused: z.boolean() }),
  step("restoring", { isRestoring: z.boolean() }),
  step("restore_rosters", {}),
  step("begin_repair", { repair }),
  step("inventory", { repair, after: name.optional() }),
  step("conclude", { repair, name, epoch, cluster }),
  step("rebuild", { repair, names: z.array(z.strictObject({ name, epoch: epoch.or(z.literal(0)) })) }),
  step("yield", { repair, name }),
  step("accept_repair", { repair }),
  step("end_repair", { repair }),
]);

const FleetCluster = z.strictObject({
  name: z.string(),
  cluster_id: z.string(),
  urls: z.array(z.string()),
  state: z.enum(["founding", "joining", "member", "left"]),
});

export const FleetView = z.strictObject({
  fleet: z.strictObject({
    id: z.string(),
    cluster: z.string().describe("The name of the cluster that responds."),
    clusters: z.array(FleetCluster),
    problem: z.string().optional().describe("Why the responding node serves no databases."),
  }).nullable().describe("Null if the cluster belongs to no fleet."),
});

export const FleetOptions = z.strictObject({
  version: z.string(),
  options: z.record(z.string(), z.string()).describe("A digest for each authentication option that is set."),
});

export const MovedList = z.strictObject({
  names: z.array(z.string()),
  details: z.array(z.strictObject({
    name: z.string(),
    epoch: z.int().optional().describe(
      "The cluster that reports the highest epoch has the newest information.",
    ),
    to: z.string().optional().describe("The cluster that the name has moved away to."),
    vacant: z.boolean().optional().describe(
      "Whether this cluster owns the name, and has no database with it.",
    ),
  })),
});

export const Location = z.strictObject({
  state: z.enum(["here", "away", "lost", "unowned"]).describe(
    "`here` does not imply that the database exists. `lost` means that this cluster owns it but lacks its data.",
  ),
  cluster: FleetCluster.optional().describe("The cluster to ask next, if the state is `away`."),
  arrival: z.strictObject({ from: z.string(), index: z.int(), time: z.string() }).optional().describe(
    "The move that brought the database here. Its earlier history is in the cluster `from`.",
  ),
});
