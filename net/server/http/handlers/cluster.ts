import type { Milliseconds, Unsigned64 } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type {
  ArchiveStatus,
  CallSeries,
  ClusterStatus,
  MemberChange,
  MemberStatus,
  MemberTraffic,
} from "../../../../core/service/cluster.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import {
  AddMemberRequestBody,
  ChangeMemberRequestBody,
  IndexRangeRequestBody,
  MountsQuery,
  TakeoverRequestBody,
  TransferRequestBody,
} from "../../api/schemas.ts";
import type { Output } from "../../api/validate.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

type MemberTrafficBody = ResponseBody<"Traffic">["members"][number];

/** `GET /v1/cluster` */
export async function cluster(exchange: Exchange): Promise<HttpResponse> {
  const status = await exchange.node.cluster();
  const health = await healthFields(status, exchange.deps);
  const { certificateLeftMs } = exchange.deps.metrics;
  const { role, grants } = exchange.principal;
  if (role !== "client" || grants.some(({ right }) => right !== "call")) {
    return exchange.respond(200, { ...toClusterBody(status, certificateLeftMs), ...health });
  }
  // A call-only client needs the HTTP addresses for failover, but not the addresses that nodes use internally.
  const members = status.members.map((member) => ({ ...member, raftAddress: "" }));
  return exchange.respond(200, toClusterBody({ ...status, members }, certificateLeftMs));
}

/** Returns the node's problems and CAs, if the client may see them. */
async function healthFields(
  status: ClusterStatus,
  { metrics, access }: Exchange["deps"],
): Promise<Pick<ResponseBody<"Cluster">, "problems" | "raft_tls">> {
  if (status.problems === undefined) return {};
  const problem = await metrics.checkCertificates();
  const message = `would not work after a restart, and still uses its previous TLS files: ${problem}`;
  const tokenProblem = access.tokenFileProblem();
  const tokenMessage = `would not work after a restart, and still uses its previous tokens: ${tokenProblem}`;
  return {
    problems: [
      ...status.problems.map(({ kind, message }) => ({ kind, message })),
      ...problem === undefined ? [] : [{ kind: "certificate", message }],
      ...tokenProblem === undefined ? [] : [{ kind: "token_file", message: tokenMessage }],
    ],
    raft_tls: metrics.certificates.find((each) => each.authorityNames !== undefined)?.authorityNames,
  };
}

/** `GET /v1/cluster/traffic` */
export async function traffic(exchange: Exchange): Promise<HttpResponse> {
  const { stepMs, members, databases, unreachable } = await exchange.node.traffic();
  const nowMs = exchange.deps.clock.wallMs();
  return exchange.respond(
    200,
    {
      ...await exchange.clusterLabel(),
      step_ms: stepMs,
      members: members.map((member) => toMemberTrafficBody(member, nowMs)),
      databases: databases.map(({ name, reads, writes }) => ({
        name,
        reads: toRate(reads),
        writes: toRate(writes),
      })),
      silent_members: [...unreachable],
    } satisfies ResponseBody<"Traffic">,
  );
}

/** `GET /v1/cluster/mounts` */
export async function listMounts(exchange: Exchange): Promise<HttpResponse> {
  const listed = await exchange.node.listDatabases("linearizable", exchange.query(MountsQuery));
  const found = await exchange.node.describeMounts(listed.map(({ name }) => name), LIMITS.requestMsDefault);
  const undone = new Set(listed.filter(({ isUndone }) => isUndone).map(({ name }) => name));
  const databases = found.map(({ name, isMarked, record, access }) => ({
    name,
    externally_written: isMarked,
    undone: undone.has(name) ? true as const : undefined,
    record: record && { database: record.database, named: [...record.named] },
    file: access,
  }));
  return exchange.respond(200, { databases } satisfies ResponseBody<"MountList">);
}

/** `POST /v1/cluster/members` */
export async function addMember(exchange: Exchange): Promise<HttpResponse> {
  const body = await exchange.body(AddMemberRequestBody);
  const addresses = { raftAddress: body.raft_address, httpAddress: body.http_address };
  const member = { ...addresses, ...toMemberChange(body) };
  const { id } = await exchange.once(
    ["add_member", member],
    body.timeout_ms,
    () => exchange.node.addMember(member, body.timeout_ms),
  );
  return exchange.respond(201, { id } satisfies ResponseBody<"MemberId">);
}

/** `POST /v1/cluster/members/{member}` */
export async function changeMember(exchange: Exchange): Promise<HttpResponse> {
  const id = exchange.member;
  const body = await exchange.body(ChangeMemberRequestBody);
  const change = toMemberChange(body);
  await exchange.once(["change_member", id, change], body.timeout_ms, async () => {
    await exchange.node.changeMember(id, change, body.timeout_ms);
    return { id };
  });
  return exchange.respond(200, { id } satisfies ResponseBody<"MemberId">);
}

/** `DELETE /v1/cluster/members/{member}` */
export async function removeMember(exchange: Exchange): Promise<HttpResponse> {
  const { member: id, timeoutMs } = exchange;
  await exchange.once(["remove_member", id], timeoutMs, async () => {
    await exchange.node.removeMember(id, timeoutMs);
    return { id };
  });
  return exchange.respond(200, { id } satisfies ResponseBody<"MemberId">);
}

/** `POST /v1/cluster/transfer` */
export async function transfer(exchange: Exchange): Promise<HttpResponse> {
  const body = await exchange.body(TransferRequestBody);
  const { leaderId } = await exchange.once(
    ["transfer", body.to],
    body.timeout_ms,
    () => exchange.node.transferLeadership(body.to, body.timeout_ms),
  );
  return exchange.respond(200, { leader_id: leaderId } satisfies ResponseBody<"TransferAnswer">);
}

/** `POST /v1/cluster/index-range` */
export async function beginIndexRange(exchange: Exchange): Promise<HttpResponse> {
  const body = await exchange.body(IndexRangeRequestBody);
  const index = await exchange.node.beginIndexRange(body.timeout_ms);
  return exchange.respond(200, { index } satisfies ResponseBody<"IndexRange">);
}

/** `POST /v1/cluster/archive/takeover` */
export async function takeOverArchive(exchange: Exchange): Promise<HttpResponse> {
  const { fingerprint } = await exchange.body(TakeoverRequestBody);
  const { archive = null, isContinued } = await exchange.node.takeOverArchive(fingerprint);
  return exchange.respond(200, { archive, continued: isContinued } satisfies ResponseBody<"TakeoverAnswer">);
}

function toMemberChange(
  { role, weight, failure_domain }: Output<typeof ChangeMemberRequestBody>,
): MemberChange {
  return {
    ...(role === undefined ? {} : { role }),
    ...(weight === undefined ? {} : { weight }),
    ...(failure_domain === undefined ? {} : { failureDomain: failure_domain }),
  };
}

function toClusterBody(status: ClusterStatus, certificateLeftMs: Milliseconds): ResponseBody<"Cluster"> {
  return {
    cluster_id: status.clusterId,
    node_id: status.nodeId,
    role: status.role,
    term: status.term,
    leader_id: status.leaderId ?? null,
    leader_http_address: status.leaderHttpAddress ?? null,
    tip: status.tip,
    commit_index: status.commitIndex,
    changing: status.changing,
    disk_full: status.diskFull,
    age_ms: status.ageMs ?? null,
    retain_ms: status.retainMs,
    retain_is_default: status.isRetainDefault,
    history_limit: status.historyLimit,
    refused_statements: status.refusedStatements?.map((rejected) => ({
      database: rejected.database,
      sql: rejected.sql,
      ended_executors: rejected.endedExecutors,
      again_in_ms: Math.round(rejected.againInMs),
      timeout_ms: rejected.timeoutMs,
    })),
    mounts: status.mounts?.map((
      { database, holder, position, setAside, unprotected, standbys, isAtQuota },
    ) => ({
      database,
      owner: holder,
      position,
      set_aside: setAside,
      unprotected: unprotected?.slice(),
      at_quota: isAtQuota,
      standbys: standbys?.map((each) => ({
        name: each.holder,
        position: each.position,
        set_aside: each.setAside,
      })),
    })),
    certificate_left_ms: certificateLeftMs === Infinity ? undefined : certificateLeftMs,
    archive: status.archive && toArchiveBody(status.archive),
    members: status.members.map(toMemberBody),
  };
}

function toArchiveBody(archive: ArchiveStatus): ResponseBody<"Cluster">["archive"] {
  return {
    url: archive.url,
    behind_ms: archive.behindMs,
    waiting_databases: archive.waitingCount,
    every_ms: archive.everyMs,
    interval_ms: archive.intervalMs,
    proven_at: archive.provenMs === undefined ? null : new Date(archive.provenMs).toISOString(),
    problem: archive.problem ?? null,
    flaw: archive.flaw ?? null,
  };
}

function toMemberBody(member: MemberStatus): ResponseBody<"Member"> {
  const name = member.nameAddress ?? member.certificateName;
  return {
    id: member.id,
    ...(name === undefined ? {} : { name }),
    raft_address: member.raftAddress,
    http_address: member.httpAddress,
    role: member.role,
    match_index: member.matchIndex ?? null,
    lag: member.lag ?? null,
    ...(member.lagBytes === undefined ? {} : { lag_bytes: member.lagBytes }),
    last_contact_ms: member.lastContactMs ?? null,
    weight: toUnsignedJson(member.weight),
    failure_domain: toUnsignedJson(member.failureDomain),
    trouble: member.trouble ?? null,
  };
}

function toMemberTrafficBody(member: MemberTraffic, nowMs: Milliseconds): MemberTrafficBody {
  return {
    id: member.id,
    until: new Date(nowMs - member.ageMs).toISOString(),
    reads: toSeriesBody(member.reads),
    writes: toSeriesBody(member.writes),
    data_bytes: member.dataBytes,
    free_bytes: member.freeBytes ?? null,
    ...member.disk && {
      disk: {
        total_bytes: member.disk.totalBytes,
        database_bytes: member.disk.databaseBytes,
        file_bytes: member.disk.fileBytes,
        log_bytes: member.disk.logBytes,
        temporary_bytes: member.disk.temporaryBytes,
        other_bytes: member.disk.otherBytes,
        largest: [...member.disk.largest],
      },
    },
    memory_bytes: member.memoryBytes ?? null,
    age_ms: member.dataAgeMs === undefined ? null : Math.round(member.dataAgeMs),
  };
}

function toSeriesBody({ rates, medianMs, p99Ms }: CallSeries): MemberTrafficBody["reads"] {
  return { rates: [...rates], median_ms: [...medianMs], p99_ms: [...p99Ms] };
}

/** Rounds to two decimal places. */
function toRate(rate: number): number {
  return Math.round(rate * 100) / 100;
}

function toUnsignedJson(value: Unsigned64): ResponseBody<"Member">["weight"] {
  return typeof value === "bigint" ? String(value) : value;
}
