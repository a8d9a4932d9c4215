interface Row {
  /** The first peer protocol version that has the feature. */
  readonly since: number;
  /** What happens if a node that used the feature returns to a release without it. */
  readonly downgrade: string;
}

/**
 * Everything that a node may use only if its peers support it. A release that adds features gives them the next
 * version, and describes their downgrade in the changelog. Version 1 has frames, the handshake, Raft messages and calls.
 */
export const PEER_FEATURES = {
  leader_leases: { since: 2, downgrade: "The node grants no leases." },
  encrypted_connections: { since: 3, downgrade: "Peers with a cluster secret need --allow-old-members." },
  hidden_key_table: { since: 3, downgrade: "The node does not find idempotency keys in the hidden table." },
  address_in_handshake: { since: 4, downgrade: "The node needs an `introduce` call to learn an address." },
  certificate_names: { since: 4, downgrade: "The node crashes on a membership that has certificate names." },
  system_tables: { since: 5, downgrade: "The node cannot start while any database has a system table." },
  gated_entries: { since: 6, downgrade: "The node cannot read a Raft log with a rollback or a branch." },
  typed_expressions: { since: 7, downgrade: "MySQL uses portable SQL, and new tables are unmarked." },
  module_contract_2: { since: 7, downgrade: "Cron timers wait, and internal procedures fail on the node." },
  hrana_descriptions: { since: 7, downgrade: "Followers describe the statements that the leader rejects." },
  forwarded_foreign_keys: { since: 7, downgrade: "Native libSQL streams that write run on the leader." },
  /** The SQL functions of release 0.5. */
  extended_functions: { since: 8, downgrade: "MySQL statements lose some checks, and MATCH is rejected." },
  detailed_failures: { since: 8, downgrade: "Forwarded errors lose some details." },
  interleaved_parts: { since: 8, downgrade: "A snapshot from the middle of a transaction can be wrong." },
  recorded_drops: { since: 8, downgrade: "A dropped database can later be recreated automatically." },
  foreign_key_guard: { since: 8, downgrade: "The node loses native libSQL clients' foreign key setting." },
  urgent_channel: { since: 9, downgrade: "Heartbeats wait behind data." },
  page_patches: { since: 9, downgrade: "The node receives whole pages, and no link probes." },
  revived_streams: { since: 9, downgrade: "A lost libSQL stream cannot be revived from its baton." },
  drop_only_guard: { since: 9, downgrade: "Followers run the libSQL streams of Python and Go themselves." },
  fleets: { since: 10, downgrade: "The node cannot start if its cluster has ever been in a fleet." },
  moved_empty_transactions: { since: 10, downgrade: "An empty libSQL transaction cannot follow a move." },
  text_order: { since: 11, downgrade: "MySQL sorts and ranges ignore a column's declared text order." },
  omitted_responses: { since: 11, downgrade: "A retry whose response was not stored fails as a mismatch." },
  statement_options: { since: 12, downgrade: "The node sends and receives options as SQL comments." },
  /** `fleet_describe_moved`. A node falls back to `fleet_moved` if its leader lacks the call. */
  described_moves: { since: 12, downgrade: "A fleet's listing makes a request for each dropped database." },
  exact_lock_names: {
    since: 12,
    downgrade: "A MySQL lock whose name is bytes or a large number has another name.",
  },
  mounts: {
    since: 12,
    downgrade: "The node ignores mount leases, and writes to externally written databases.",
  },
  mount_records: {
    since: 13,
    downgrade:
      "While the node leads, it rejects mounts with --files, and accepts their databases without it.",
  },
  credential_checks: {
    since: 14,
    downgrade: "A node that has not learned of a revocation can still forward the token's writes.",
  },
} as const satisfies Record<string, Row>;

export type PeerFeature = keyof typeof PEER_FEATURES;

export function hasFeature(version: number, feature: PeerFeature): boolean {
  return version >= PEER_FEATURES[feature].since;
}

/** Whether the version is known, and too old for the feature. */
export function lacksFeature(version: number | undefined, feature: PeerFeature): boolean {
  return version !== undefined && !hasFeature(version, feature);
}
