import { resolve } from "node:path";
import { shellQuote } from "../backup/shell_word.ts";
import type { CommandContext } from "../command.ts";
import { archiveKeysNote, type ServiceOptions, stopSeconds } from "./service.ts";

/**
 * systemd reads this file as root, so it does not need to be readable by other users. The file is optional,
 * because a node that finds no credentials exits with an error that lists their sources.
 */
const KEYS_FILE = "/etc/walraft/archive.env";

/** Returns a systemd unit that runs `serve` with these options. */
export function systemdUnit(
  { flags, node, directories: stores, hasBucket }: ServiceOptions,
  { installedCommand: program }: Pick<CommandContext, "installedCommand">,
): string {
  const directories = [resolve(node.dataDirectory), ...stores];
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
RequiresMountsFor=${directories.map(quote).join(" ")}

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
# Exit code 2 is a usage error, which a restart cannot fix.
RestartPreventExitStatus=2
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
NoNewPrivileges=yes
ProtectSystem=full

[Install]
WantedBy=multi-user.target
`;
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
