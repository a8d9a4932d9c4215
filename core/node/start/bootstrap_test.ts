import { deepEqual, match, ok } from "node:assert/strict";
import type { FirstMembership } from "../../log/node_identity.ts";
import { decodeMembership } from "../../raft/membership.ts";
import {
  type Asker,
  type FirstStep,
  isOutdated,
  type NewNode,
  nextStep,
  type SelfReport,
  type Undecided,
} from "./bootstrap.ts";

/**
 * The model of an initial node. When its process exits, it forgets the responses that it received and the
 * nodes that called it.
 */
interface ModelNode {
  /** The number of disks that the node has lost. Each loss gives it a new birth id. */
  readonly lost: number;
  readonly first?: FirstMembership;
  /** The id of the cluster that the node belongs to. */
  readonly member?: string;
  /** The responses received in the current round, by node. */
  readonly responses: readonly (SelfReport | "silent" | undefined)[];
  /** The nodes that have called since the round began. */
  readonly askers: readonly Asker[];
  readonly savers: readonly string[];
}

type Nodes = readonly ModelNode[];

const NOTHING_HEARD = { responses: [], askers: [] };
const NEW_PROCESS = { ...NOTHING_HEARD, savers: [] };

const addressOf = (at: number): string => `n${at}`;
const birthOf = (nodes: Nodes, at: number): string => `${at}.${nodes[at]!.lost}`;

function reportOf(nodes: Nodes, at: number): SelfReport {
  const { first, member } = nodes[at]!;
  if (member !== undefined) return { kind: "member", clusterId: member };
  const self: NewNode = { raftAddress: addressOf(at), httpAddress: "", birthId: birthOf(nodes, at) };
  return first === undefined
    ? { kind: "empty", self, join: nodes.map((_, other) => addressOf(other)) }
    : { kind: "founding", self, first };
}

function change(nodes: Nodes, at: number, fields: Partial<ModelNode>): Nodes {
  return nodes.with(at, { ...nodes[at]!, ...fields });
}

function accept(nodes: Nodes, at: number, from: number, response: SelfReport | "silent"): Nodes {
  return change(nodes, at, {
    responses: nodes.map((_, other) => other === from ? response : nodes[at]!.responses[other]),
  });
}

function ask(nodes: Nodes, at: number, asked: number): Nodes {
  const { lost, first } = nodes[at]!;
  const { askers, savers, first: saved, member } = nodes[asked]!;
  const next = accept(nodes, at, asked, reportOf(nodes, asked));
  if (member !== undefined) return next;
  const asker = { raftAddress: addressOf(at), birthId: birthOf(nodes, at) };
  // Only a node that has lost a disk can contradict its earlier report.
  const isChanged = lost > 0 && !askers.some(({ birthId }) => birthId === asker.birthId);
  const isSaver = saved !== undefined && saved.clusterId === first?.clusterId &&
    !savers.includes(asker.birthId);
  return change(next, asked, {
    askers: isChanged ? [...askers, asker] : askers,
    savers: isSaver ? [...savers, asker.birthId].sort() : savers,
  });
}

/**
 * Whether a majority of the cluster's initial nodes still have their original disks and meet the condition.
 * The cluster id lists their birth ids.
 */
function hasMajority(nodes: Nodes, cluster: string, condition: (node: ModelNode) => boolean): boolean {
  const founders = cluster.split(" ");
  const fit = nodes.filter((node, at) => founders.includes(birthOf(nodes, at)) && condition(node));
  return 2 * fit.length > founders.length;
}

/** Applies the node's next step, based on the responses that it has received. */
function decide(nodes: Nodes, at: number): Nodes {
  const { lost, responses, askers, savers } = nodes[at]!;
  const own = reportOf(nodes, at) as Undecided;
  const heard = nodes.map((_, other): SelfReport | undefined => {
    const report = other === at ? own : responses[other];
    return report === undefined || report === "silent" || isOutdated(report, askers) ? undefined : report;
  });
  const reports = new Map(heard.map((report, other) => [addressOf(other), report]));
  const births = heard.map((report) => report?.kind === "empty" ? report.self.birthId : "");
  const step = nextStep(own, reports, new Set(savers), () => births.join(" "));
  if (step.kind === "begin") return nodes.with(at, { lost, member: step.first.clusterId, ...NEW_PROCESS });
  if (step.kind === "save") {
    return nodes.with(at, {
      lost,
      ...(step.first === undefined ? {} : { first: step.first }),
      ...NOTHING_HEARD,
      savers,
    });
  }
  const [cluster] = heard.flatMap((report) => report?.kind === "member" ? [report.clusterId as string] : []);
  const isLetIn = step.kind === "join" && cluster !== undefined &&
    hasMajority(nodes, cluster, ({ member }) => member === cluster);
  return isLetIn
    ? nodes.with(at, { lost, member: cluster, ...NEW_PROCESS })
    : change(nodes, at, NOTHING_HEARD);
}

interface Scope {
  readonly size: number;
  /** How many disks may be lost, and whether processes may crash. */
  readonly disks: number;
  readonly crashes: boolean;
}

/** Returns every possible next state. */
function successors(nodes: Nodes, { disks, crashes }: Scope): Nodes[] {
  const next: Nodes[] = [];
  const lost = nodes.reduce((sum, node) => sum + node.lost, 0);
  nodes.forEach((node, at) => {
    if (lost < disks) next.push(nodes.with(at, { lost: node.lost + 1, ...NEW_PROCESS }));
    if (node.member !== undefined) return;
    const other = nodes.findIndex((_, each) => each !== at && node.responses[each] === undefined);
    if (other < 0) next.push(decide(nodes, at));
    else next.push(ask(nodes, at, other));
    // Simulate a lost response only if the responding node is in `savers`. For any other node, a lost
    // response has the same effect as an unsent request.
    if (other >= 0 && node.savers.includes(birthOf(nodes, other))) {
      next.push(accept(nodes, at, other, "silent"));
    }
    if (crashes) next.push(change(nodes, at, NEW_PROCESS));
  });
  return next;
}

/**
 * Runs without further faults.
 * @returns the clusters that the nodes end up in, ignoring the permanently failed node `gone`
 */
function settle(start: Nodes, gone?: number): (string | undefined)[] {
  let nodes = start.map((node) => ({ ...node, ...NOTHING_HEARD })) as Nodes;
  const present = [...nodes.keys()].filter((at) => at !== gone);
  for (let round = 0; round < 4 * nodes.length; round++) {
    for (const at of present) {
      if (nodes[at]!.member !== undefined) continue;
      for (const other of nodes.keys()) {
        if (other !== at) nodes = other === gone ? accept(nodes, at, other, "silent") : ask(nodes, at, other);
      }
      nodes = decide(nodes, at);
    }
  }
  return [...new Set(present.map((at) => nodes[at]!.member))];
}

/** Explores every interleaving of requests, lost responses, decisions, crashes and disk losses. */
function explore(scope: Scope, check: (nodes: Nodes, clusters: ReadonlySet<string>) => void): void {
  const seen = new Set<string>();
  const checked = new Set<string>();
  const open: Nodes[] = [Array.from({ length: scope.size }, () => ({ lost: 0, ...NEW_PROCESS }))];
  for (let nodes = open.pop(); nodes !== undefined; nodes = open.pop()) {
    const lasting = nodes.map(({ lost, first, member, savers }) =>
      `${lost} ${first?.clusterId} ${member} ${savers}`
    ).join();
    if (!checked.has(lasting)) {
      check(
        nodes,
        new Set(nodes.flatMap(({ member }) => member === undefined ? [] : [member])),
      );
    }
    checked.add(lasting);
    for (const next of successors(nodes, scope)) {
      const key = keyOf(next);
      if (!seen.has(key)) open.push(next);
      seen.add(key);
    }
  }
}

function keyOf(nodes: Nodes): string {
  const reported = (report: SelfReport | "silent" | undefined): string =>
    report === undefined || report === "silent"
      ? `${report}`
      : report.kind === "member"
      ? `m${report.clusterId}`
      : `${report.self.birthId}${report.kind === "founding" ? report.first.clusterId : ""}`;
  return nodes.map(({ lost, first, member, responses, askers, savers }) =>
    [
      lost,
      first?.clusterId,
      member,
      ...responses.map(reported),
      ...askers.map(({ birthId }) => birthId).sort(),
      savers,
    ].join()
  ).join("; ");
}

function endsInOne(nodes: Nodes, gone?: number): void {
  const end = settle(nodes, gone);
  ok(end.length === 1 && end[0] !== undefined, `${keyOf(nodes)} without ${gone} ends in ${end.join(", ")}`);
}

Deno.test("nextStep() puts all initial nodes in one cluster, for any ordering and any crashes", () => {
  for (const size of [1, 2, 3]) {
    explore({ size, disks: 0, crashes: true }, (nodes, clusters) => {
      ok(clusters.size <= 1, "two clusters");
      endsInOne(nodes);
    });
  }
});

Deno.test("once any of three nodes has started the cluster, any two can finish without the third", () => {
  let begun = 0;
  explore({ size: 3, disks: 0, crashes: false }, (nodes, clusters) => {
    if (clusters.size === 0) return;
    begun++;
    for (const gone of nodes.keys()) endsInOne(nodes, gone);
  });
  ok(begun > 0);
});

Deno.test("an initial node that loses its disk during bootstrap rejoins and does not start a second cluster", () => {
  for (const scope of [{ size: 2, disks: 2, crashes: true }, { size: 3, disks: 1, crashes: false }]) {
    explore(scope, (nodes, clusters) => {
      const alive = [...clusters].filter((cluster) => hasMajority(nodes, cluster, () => true));
      ok(alive.length <= 1, "two clusters");
      // Once a two-node cluster has started, it cannot recover from a lost disk unless an operator
      // intervenes.
      if (alive.length === clusters.size) endsInOne(nodes);
    });
  }
});

const NODES: Nodes = [0, 1, 2].map(() => ({ lost: 0, ...NEW_PROCESS }));
const EMPTY = NODES.map((_, at) => reportOf(NODES, at)) as Extract<SelfReport, { kind: "empty" }>[];
const FIRST: FirstMembership = {
  clusterId: "blue",
  entry: "",
  founders: EMPTY.map(({ self: { raftAddress, birthId } }) => ({ raftAddress, birthId })),
};

/** Returns the step that node `at` takes for these reports. */
function stepOf(at: number, reports: readonly (SelfReport | undefined)[]): FirstStep {
  const heard = new Map(reports.map((report, other) => [addressOf(other), report]));
  return nextStep(reports[at] as Undecided, heard, new Set(), () => "blue");
}

function waitsFor(reason: RegExp, at: number, reports: readonly (SelfReport | undefined)[]): void {
  const step = stepOf(at, reports);
  match(step.kind === "wait" ? step.reason : step.kind, reason);
}

Deno.test("the node at the first address chooses the initial membership, in which all nodes vote", () => {
  waitsFor(/^n0 has not bootstrapped the cluster yet/, 1, EMPTY);
  const step = stepOf(0, EMPTY);
  ok(step.kind === "save" && step.first !== undefined);
  deepEqual(step.first, { ...FIRST, entry: step.first.entry });
  const { voters, members, nextNodeId } = decodeMembership(new TextEncoder().encode(step.first.entry));
  deepEqual(
    [voters, members.map(({ raftAddress }) => raftAddress), nextNodeId],
    [[1, 2, 3], ["n0", "n1", "n2"], 4],
  );
});

Deno.test("a node that advertises an address other than the listed one is recognized by its birth id", () => {
  const [own, other] = EMPTY.map((report): SelfReport & { kind: "empty" } => ({
    ...report,
    self: { ...report.self, raftAddress: `10.0.0.${report.self.birthId}` },
  }));
  const step = nextStep(own!, new Map([["a:1", own], ["b:1", other]]), new Set(), () => "blue");
  ok(step.kind === "save");
  deepEqual(step.first?.founders.map(({ raftAddress }) => raftAddress), ["10.0.0.0.0", "10.0.0.1.0"]);
});

Deno.test("nextStep() explains what the bootstrap is waiting for", () => {
  const [a, b, c] = EMPTY as [typeof EMPTY[0], typeof EMPTY[0], typeof EMPTY[0]];
  waitsFor(/no response from n1, n2$/, 0, [a, undefined, undefined]);
  const local: SelfReport = { ...a, self: { ...a.self, raftAddress: "127.0.0.1:7001" } };
  const unlisted = nextStep(local, new Map([["n1", undefined]]), new Set(), () => "blue");
  deepEqual(unlisted, {
    kind: "wait",
    reason: "no response from n1; this node's own address, 127.0.0.1:7001, is not in the list",
  });
  waitsFor(/n2 was started with --join n2 and this node with --join n0 n1 n2/, 0, [a, b, {
    ...c,
    join: ["n2"],
  }]);
  waitsFor(/n1 was started with --role spare/, 0, [a, { ...b, self: { ...b.self, role: "spare" } }, c]);
  waitsFor(/two --join addresses lead to n0/, 0, [a, { ...b, self: a.self }, c]);
  const named = (node: typeof a) => ({ ...node, self: { ...node.self, certificateName: "node-1" } });
  waitsFor(/two nodes have a certificate named node-1/, 0, [named(a), b, named(c)]);
  const founding = [a, b, c].map(({ self }): SelfReport | undefined => ({
    kind: "founding",
    self,
    first: FIRST,
  }));
  waitsFor(/no response from n2/, 0, founding.with(2, undefined));
  waitsFor(/not been saved yet by n2/, 0, founding.with(2, c));
  const back = { ...c, self: { ...c.self, birthId: "another disk" } };
  waitsFor(
    /n0, n1, n2 are bootstrapping a cluster, which this node will then join/,
    2,
    founding.with(2, back),
  );
  deepEqual(stepOf(0, founding.with(2, back)), { kind: "begin", first: FIRST });
  waitsFor(/most of the initial nodes .* have lost their disks/, 2, [
    { ...a, self: back.self },
    { ...b, self: back.self },
    founding[2],
  ]);
});

Deno.test("one responding member is enough to join, even if other nodes are unreachable", () => {
  deepEqual(stepOf(0, [EMPTY[0], undefined, { kind: "member", clusterId: "blue" }]), {
    kind: "join",
    addresses: ["n2"],
  });
});
