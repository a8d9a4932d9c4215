import { isIP } from "node:net";
import { isAbsolute } from "node:path";
import { isWildcard } from "../../common/host_port.ts";
import { archivePlace } from "../../common/object_stores/archive_place.ts";
import { UsageError } from "../../common/usage_error.ts";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import {
  type GivenOption,
  type OptionSpec,
  optionText,
  type OptionValue,
} from "../../options/option_spec.ts";
import { command } from "../command.ts";
import { FILE_OPTIONS, STORE_OPTIONS } from "./node_directory.ts";

export interface InitOptions {
  readonly directory: string;
  readonly hosts: readonly string[];
  /** The `serve` options for these hosts, as they appear in a config file. */
  readonly config: Readonly<Record<string, OptionValue>>;
  /** The files that these options name, by their names in a node's directory. */
  readonly files: ReadonlyMap<string, string>;
  /** An existing admin token to use instead of a random one. */
  readonly token: string | undefined;
  /** The client settings that were ignored. */
  readonly ignored: readonly GivenOption[];
}

/** The `serve` options that would conflict with the generated ones. */
const RESERVED: ReadonlySet<string> = new Set([
  "join",
  "bootstrap",
  "node-name",
  "advertise",
  "advertise-http",
  "advertise-raft",
  "raft-tls",
  "cluster-secret",
  "cluster-secret-file",
  "exit-with-parent",
]);

/** Client commands read these too, so a variable or config file may hold the values for another cluster. */
const CLIENT_SETTINGS: ReadonlySet<string> = new Set(["token", "token-file", "tls-ca"]);

const HELP_CHANGES: Readonly<Record<string, Partial<Pick<OptionSpec, "help" | "defaultText">>>> = {
  data: { help: "absolute path of the data directory", defaultText: "/var/lib/walraft once installed" },
  http: { defaultText: "0.0.0.0:4001" },
  raft: { defaultText: "0.0.0.0:7001" },
  "token-file": { help: "file containing the admin token", defaultText: "a new random token" },
};

const HOST = {
  kind: "list",
  name: "host",
  value: "HOST",
  help: "host name or IP address of a node; repeat it for each node",
} as const satisfies OptionSpec;

export const INIT = command({
  name: "init",
  summary: "create the certificates, admin token and configuration for a cluster",
  args: [{ name: "<dir>", help: "private directory for the cluster's files; created if needed" }],
  options: [
    HOST,
    ...SERVE_OPTIONS.map((spec): OptionSpec => ({
      ...spec,
      ...HELP_CHANGES[spec.name],
      ...RESERVED.has(spec.name) && { isHidden: true },
    })),
  ],
  examples: [
    "walraft init prod --host 10.0.0.1 --host 10.0.0.2 --host 10.0.0.3 --archive s3://backups/prod",
    "walraft init prod --host 10.0.0.4",
  ],
  notes: `The command writes these files, and contacts no machine:
  DIR/ca.pem, DIR/ca-key.pem  the certificate authority (CA); keep its key off the nodes
  DIR/token                   the admin token
  DIR/client.json             settings for client commands, to pass in --config or WALRAFT_CONFIG
  DIR/nodes.json              the nodes' names and addresses
  DIR/node-N/                 everything that one node needs, for walraft install

Files that options name are copied into each node's directory. So is DIR/archive.env, in which you can set a
bucket's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

Run the command again to add a host, or to change options for the hosts that you name. A new node starts from the
first node's options. Secrets are never replaced.`,
  endsWithReader: true,
  read: (_given, reader) => readInitOptions(reader),
  run: async (options, context) => await (await import("./run_init.ts")).runInit(options, context),
});

function readInitOptions(reader: OptionReader): InitOptions {
  const directory = reader.words.dir!;
  if (directory === "") throw new UsageError("Cannot use an empty directory name; choose one such as prod");
  const config: Record<string, OptionValue> = {};
  const files = new Map<string, string>();
  const ignored: GivenOption[] = [];
  let token: string | undefined;
  for (const option of reader.given) {
    const { name } = option.spec;
    if (RESERVED.has(name)) {
      throw new UsageError(
        `Cannot use ${option.origin}: init decides how nodes start, find and authenticate each other; ` +
          "remove the option, and edit a node's walraft.json afterward if necessary",
      );
    }
    if (name === "host" || name === "config") continue;
    if (CLIENT_SETTINGS.has(name) && option.source !== "flag") ignored.push(option);
    else if (name === "token" || name === "token-file") token = reader.tokens().token;
    else if (FILE_OPTIONS.includes(name)) {
      files.set(name, reader.fileText(name)!);
      config[name] = name;
    } else config[name] = configValue(option);
  }
  if (files.has("tls-cert") !== files.has("tls-key")) {
    throw new UsageError(
      "Specify both --tls-cert and --tls-key, or omit them to use each node's own certificate",
    );
  }
  return { directory, hosts: readHosts(reader), config, files, token, ignored };
}

function configValue(option: GivenOption): OptionValue {
  const { spec: { name, kind }, value, origin } = option;
  if (name === "data" && !isAbsolute(value as string)) {
    throw new UsageError(`Cannot use "${value}" for ${origin}: it must be an absolute path on the nodes`);
  }
  if (STORE_OPTIONS.includes(name)) {
    // A relative path would name a different directory for each node.
    const place = archivePlace(value as string);
    return "directory" in place ? place.directory : value;
  }
  return kind === "duration" || kind === "size" ? optionText(option) : value;
}

function readHosts(reader: OptionReader): string[] {
  const hosts = reader.valuesOf([HOST]).host.map((text) => {
    const host = canonicalHost(text);
    if (host !== undefined && !isWildcard(host)) return host;
    throw new UsageError(
      `Cannot use "${text}" for ${reader.origin("host")}: it must be one machine's name or IP address, ` +
        "such as 10.0.0.1; to change ports, use --http 0.0.0.0:PORT and --raft 0.0.0.0:PORT",
    );
  });
  const repeated = hosts.find((host, at) => hosts.indexOf(host) !== at);
  if (repeated === undefined) return hosts;
  throw new UsageError(
    `Cannot use the host ${repeated} twice; to run several nodes on one machine, use walraft cluster`,
  );
}

/** Returns the spelling that URLs use, so that a rerun recognizes the host. */
function canonicalHost(text: string): string | undefined {
  const host = text.toLowerCase().replace(/^\[(.*)\]$/, "$1").replace(/\.$/, "");
  if (isIP(host) === 6) return URL.parse(`https://[${host}]`)?.hostname.slice(1, -1);
  const isName = host.length <= 253 && host.split(".").every((label) => /^\w([\w-]{0,61}\w)?$/.test(label));
  // A URL reinterprets a mistyped address, such as 10.0.1 or 10.0.0.010.
  return isName && URL.parse(`https://${host}`)?.hostname === host ? host : undefined;
}
