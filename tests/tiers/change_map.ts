/**
 * The slower tests that `--since` runs for a change, in addition to those in the changed directory. Every key that
 * starts a changed path applies. A value lists the starts of test paths, without `tests/`.
 *
 * Imports would be a poor guide, because most tests load most of the source.
 */
export const CHANGE_MAP: Readonly<Record<string, string>> = {
  ".ci/": "build/workflow",
  ".github/": "build/workflow",
  "deno.": "build/compile build/npm_install build/npm_package cluster/command_line",
  "package.json": "build/npm_",
  "main.ts": "build/compile cluster/command_line cluster/executors cluster/serving_test embedded/",
  "bench/": "bench/",

  "core/archive/":
    "archive/ cluster/restored_indexes cluster/fleet_disasters cluster/upgrade_stored sim/sim_ sim/clone",
  "core/base/": "core/node/ node/ cluster/limits contracts/ formats/",
  "core/codec/": "core/log/ formats/ cluster/executors",
  "core/executor/":
    `core/node/ node/ cluster/activity cluster/executors cluster/large_transactions cluster/memory_budget
    cluster/statistics`,
  "core/group/": "core/node/ node/ sim/sim_ sim/serial",
  "core/group/branches/": "cluster/branch cluster/undone",
  "core/group/concurrent/": "net/server/sessions/ isolation/ clients/isolation",
  "core/group/erasure/": "net/cli/admin/erase",
  "core/group/fleet/": "cluster/fleet_ sim/fleet",
  "core/group/live/": "cluster/live_queries",
  "core/group/members/": "cluster/members cluster/upgrade_formats cluster/upgrade_simultaneous",
  "core/group/mounts/": "mount/ cluster/mount_ sim/mount_",
  "core/group/quotas/": "cluster/quotas",
  "core/group/reads/": "cluster/history cluster/write_read",
  "core/group/timers/": "cluster/jobs_test",
  "core/group/writes/": "cluster/large_transactions cluster/write_options grpsqlite/ isolation/",
  "core/host/": "contracts/ cluster/executors cluster/surroundings",
  "core/log/": "core/node/ node/ formats/ cluster/upgrade_stored sim/sim_ sim/canaries",
  "core/mount/": "mount/ cluster/mount_ sim/mount_",
  "core/node/": "node/ sim/sim_ sim/bootstrap cluster/queued_writes cluster/upgrade_features cluster/write_",
  "core/node/fleet/": "core/group/fleet/ cluster/fleet_ sim/fleet",
  "core/node/start/": "cluster/bootstrap cluster/members cluster/recover",
  "core/pages/": "core/group/ core/node/ node/ formats/ sim/sim_ cluster/history",
  "core/raft/": "core/node/ node/ explore/ paper/ scenarios/ sim/ cluster/members",
  "core/service/": "core/node/ node/ net/server/ cluster/released_client",
  "core/sql/": "core/executor/ scripts/ cluster/real_data cluster/temporary",
  "core/sql/journal/": "net/server/sessions/ isolation/ sim/serial",
  "core/sql/procedures/": `net/client/procedures/ cluster/calls cluster/deploy cluster/jobs_
    cluster/procedures`,
  "core/sql_text/dropped_parents.ts": "clients/migrations clients/rebuilds cluster/scripts",
  "core/sql/recording/": "core/group/live/ cluster/live_queries",
  "core/sql/vectors/": "clients/vectors cluster/newest_sqlite",
  "core/sql/writer/": "core/sql/ core/node/ node/ cluster/large_transactions cluster/scripts",
  "core/sql_text/": "core/sql/ net/server/sessions/ scripts/",

  "net/cli/": "cluster/command_line cluster/special_files",
  "net/cli/admin/":
    "cluster/access cluster/activity cluster/members cluster/quotas cluster/recover docs/tenant_recipes",
  "net/cli/backup/":
    "archive/ cluster/export_load cluster/mount_backups cluster/restored_indexes cluster/undone",
  "net/cli/bench/": "cluster/bench",
  "net/cli/certs/": "cluster/member_tls cluster/rotation clients/tls",
  "net/cli/demo/": "build/manual_examples clients/quick_starts",
  "net/cli/deployment/": "build/containers/ cluster/kubernetes cluster/service",
  "net/cli/dev/": "cluster/dev clients/tutorial",
  "net/cli/engine/":
    "net/cli/export/ net/cli/load/ scripts/ cluster/export_load cluster/scripts cluster/tables",
  "net/cli/export/": "cluster/export_load cluster/postgres_export cluster/tables",
  "net/cli/files/": "cluster/stored_files",
  "net/cli/fleet/": "cluster/fleet_ clients/fleet",
  "net/cli/load/": "scripts/ cluster/export_load cluster/scripts cluster/tables",
  "net/cli/monitoring/": "cluster/monitoring",
  "net/cli/mount/": "mount/",
  "net/cli/node/": "cluster/shutdown cluster/surroundings",
  "net/cli/packaging/": "build/",
  "net/cli/procedures/": "cluster/deploy cluster/jobs_command cluster/tenants",
  "net/cli/schema/": "cluster/scripts cluster/tenants",
  "net/cli/shell/": "scripts/ cluster/terminal_shell",
  "net/cli/types/": "build/typed_queries build/union_types",
  "net/client/": "build/call_socket build/node_client build/released_types",
  "net/client/calls/": "net/client/ clients/browser clients/failover cluster/browser_calls cluster/calls",
  "net/client/calls/witness/": "build/witness_reads sim/witness sim/sim_ sim/canaries",
  "net/client/fleet/": "cluster/fleet_listings cluster/fleet_moves",
  "net/client/jobs/": "cluster/jobs_test cluster/tenants",
  "net/client/live/": "cluster/live_queries",
  "net/client/orm/": "build/drizzle_1 build/npm_package clients/rebuilds",
  "net/client/procedures/": "cluster/procedures clients/teams clients/tutorial",
  "net/client/scripts/": "scripts/",
  "net/client/undo/": "clients/console",
  "net/common/": "net/server/ contracts/ formats/",
  "net/common/object_stores/": "archive/",
  "net/common/tcp/": "net/peer/ cluster/arrival cluster/member_tls cluster/tls clients/tls",
  "net/console/": "clients/console cluster/browser_calls",
  "net/embedded/": "embedded/",
  "net/local/": "net/client/procedures/ build/node_client contracts/",
  "net/mount/": "mount/ cluster/mount_",
  "net/node/":
    "cluster/bootstrap cluster/limits cluster/serving_ cluster/shutdown clients/restarts embedded/",
  "net/options/": "net/cli/",
  "net/peer/":
    "contracts/ cluster/member_tls cluster/peer_access cluster/secrets cluster/upgrade_simultaneous",
  "net/protocols/dqlite/": "dqlite/ clients/values",
  "net/protocols/grpsqlite/": "grpsqlite/",
  "net/protocols/hrana/": `net/client/transactions/ clients/embedded_replica clients/libsql clients/python
    clients/values cluster/upgrade_libsql libsql/`,
  "net/protocols/line/": "cluster/line",
  "net/protocols/mount/": "mount/ cluster/mount_",
  "net/protocols/mysql/": `net/protocols/mysql/ mysql/ clients/migrations clients/mysql clients/wordpress
    clients/values cluster/mysql_upgrade`,
  "net/server/": "cluster/limits cluster/released_client",
  "net/server/access/": "clients/teams cluster/access cluster/rotation cluster/tenants",
  "net/server/copies/": "mysql/ cluster/mysql_upgrade",
  "net/server/http/":
    "net/client/ build/call_socket cluster/arrival cluster/client_ cluster/monitoring cluster/write_read",
  "net/server/processes/": "cluster/serving_",
  "net/server/relay/": "clients/fleet cluster/fleet_growth cluster/fleet_listings cluster/relay releases/",
  "net/server/sessions/": "net/protocols/ dqlite/ isolation/ mysql/ scripts/ cluster/temporary",
  "net/tabular/": "cluster/export_load cluster/tables",

  "tests/formats/types/": "build/released_types",
};
