import { resolve } from "node:path";
import type { ServeOptions } from "../../server/serve_options.ts";
import { shellQuote } from "../backup/shell_word.ts";
import type { CommandContext } from "../command.ts";
import { archiveKeysNote, type ServiceOptions, stopSeconds } from "./service.ts";

/**
 * systemd reads this file as root, so it does not need to be readable by other users. The file is optional,
 * because a node that finds no credentials exits with an error that lists their sources.
 */
const KEYS_FILE = "/etc/walraft/archive.env";

/**
 * Limits the node's access to the kernel and to other processes. `.ci/recipes` tests these settings under
 * systemd. `PrivateUsers` is omitted because it prevents listening on ports below 1024, and `ProcSubset` because
 * the archive reads the boot ID from /proc/sys.
 */
const SANDBOX =
  `# MemoryDenyWriteExecute would break V8's JIT compiler. ProtectHome and PrivateTmp would hide AWS profiles and
# any configured files in /home and /tmp.
NoNewPrivileges=yes
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
LockPersonality=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
ProtectSystem=full
RemoveIPC=yes
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
# The node uses netlink to list the machine's addresses.
RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX
SystemCallArchitectures=native
# V8 protects generated code with memory protection keys.
SystemCallFilter=@system-service pkey_alloc pkey_free pkey_mprotect
SystemCallFilter=~@privileged
SystemCallErrorNumber=EPERM`;

/** Matches the paths that `ProtectSystem=full` makes read-only. */
const SYSTEM_PATH = /^\/(boot|efi|etc|usr)\//;

const MOUNTS_NOTE =
  "# The node also starts without these mounts, and uses them once they appear. systemd before 256 ignores this line.";

/** Listening on a lower port requires a capability. */
const UNPRIVILEGED_PORT_MIN = 1024;

/** Returns a systemd unit that runs `serve` with these options. */
export function systemdUnit(
  { flags, node, directories: stores, hasBucket }: ServiceOptions,
  { installedCommand: program }: Pick<CommandContext, "installedCommand">,
): string {
  const data = resolve(node.dataDirectory);
  const directories = [data, ...stores];
  const wantedMounts = stores.length === 0
    ? ""
    : `${MOUNTS_NOTE}\nWantsMountsFor=${stores.map(quote).join(" ")}\n`;
  const keysNote = node.archiveInstanceRole
    ? `# The archive uses the instance role. The optional file ${KEYS_FILE} can set AWS_REGION=…`
    : archiveKeysNote(`Unless the walraft user has an AWS profile, ${KEYS_FILE} (mode 600)`);
  return `# Save as /etc/systemd/system/walraft.service. Then run once:
#   useradd --system walraft
#   install -d -o walraft -m 700 ${directories.map(shellQuote).join(" ")}
#   systemctl enable --now walraft
# The user walraft must be able to read the files named below.
${hasBucket ? `${keysNote}\n` : ""}[Unit]
Description=walraft, a distributed SQLite
Wants=network-online.target
After=network-online.target
RequiresMountsFor=${quote(data)}
${wantedMounts}# Keep restarting, because a secret file or a network address may become available later.
StartLimitIntervalSec=0

[Service]
User=walraft
ExecStart=${
  [...program, "serve", ...flags.map(({ name, value }) => `--${name}=${value}`)].map(quoteArgument).join(
    " ",
  )
}
${
  hasBucket
    ? `EnvironmentFile=-${KEYS_FILE}\n`
    : ""
}# The program unpacks itself into this directory on first start.
CacheDirectory=walraft
Environment=XDG_CACHE_HOME=%C/walraft
Restart=on-failure
RestartSec=2
# A node that was removed from the cluster must not be restarted.
Environment=WALRAFT_REMOVED_EXIT_CODE=0
# A statement that runs out of memory kills only its executor; the node keeps running.
OOMPolicy=continue
${
  node.memory === undefined
    ? ""
    : `MemoryMax=${node.memory}\n`
}# The node stops its own executors after their statements finish.
KillMode=mixed
TimeoutStopSec=${stopSeconds(node)}
LimitNOFILE=65536

${[SANDBOX, ...sandboxExceptions(node, data, stores)].join("\n")}

[Install]
WantedBy=multi-user.target
`;
}

/** Returns the settings that allow the ports and directories that the sandbox would otherwise block. */
function sandboxExceptions(
  { http, raft, listeners }: ServeOptions,
  data: string,
  stores: readonly string[],
): string[] {
  const hasLowPort = [http, raft, ...listeners].some(({ port }) => port > 0 && port < UNPRIVILEGED_PORT_MIN);
  return [
    ...(hasLowPort ? ["AmbientCapabilities=CAP_NET_BIND_SERVICE"] : []),
    // The prefix "-" lets the node start without that directory.
    ...[data, ...stores].filter((path) => SYSTEM_PATH.test(path)).map((path) =>
      `ReadWritePaths=${quote(path === data ? path : `-${path}`)}`
    ),
  ];
}

/** Quotes one word of a command line, where systemd would also expand `$`. */
function quoteArgument(word: string): string {
  return quote(word.replaceAll("$", "$$$$"));
}

/** Quotes one word of a setting, escaping `%`, which systemd would expand. */
function quote(word: string): string {
  const text = word.replaceAll("%", "%%");
  return /^[\w@%+=:,./$-]+$/.test(text) ? text : `"${text.replace(/["\\]/g, "\\$&")}"`;
}
