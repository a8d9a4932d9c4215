import { existsSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { shellQuote } from "../backup/shell_word.ts";
import type { CertificateAuthority } from "../certs/authority.ts";
import { CERTIFICATE_DAYS } from "../certs/certs.ts";
import { issueCertificate, openCertificateAuthority } from "../certs/make_certificate.ts";
import { place, PRIVATE, readIfExists } from "../certs/placed_files.ts";
import { type CommandContext, EXIT } from "../command.ts";
import type { Output } from "../terminal/output.ts";
import type { InitOptions } from "./init.ts";
import {
  CLIENT_FILE,
  type InitPlan,
  NODES_FILE,
  NODES_VERSION,
  planInit,
  type PlannedNode,
} from "./init_plan.ts";
import { CONFIG_FILE, jsonText, KEYS_FILE, readJsonObject, serveCommand } from "./node_directory.ts";

type Outcome = "created" | "updated" | "unchanged";

/** Each file is written after the files that it depends on, so that a rerun completes an interrupted run. */
export async function runInit(
  options: InitOptions,
  { output, installedCommand }: CommandContext,
): Promise<number> {
  const { directory } = options;
  if (!existsSync(directory)) {
    // Invalid options must not leave a directory behind.
    await planInit(options);
    await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
  }
  // Concurrent runs would create two CAs, or give two hosts the same name.
  using lock = await Deno.open(directory);
  await lock.lock(true);
  const plan = await planInit(options);
  const clientPath = resolve(directory, CLIENT_FILE);
  const secrets = { "token-file": resolve(directory, "token"), "tls-ca": resolve(directory, "ca.pem") };
  const urls = Object.values(plan.nodes).flatMap((node) => node === null ? [] : `https://${node.http}`);
  const client = { ...readJsonObject(clientPath), url: urls.join(","), ...secrets };
  for (const { spec, origin, value } of options.ignored) {
    if (Object.values(secrets).includes(resolve(String(value)))) continue;
    output.stderr(`warning: ignored ${origin}, which client commands use; pass --${spec.name} to apply it\n`);
  }

  const { authority, isNew } = await openCertificateAuthority(directory);
  await update(secrets["token-file"], plan.token);
  await update(join(directory, NODES_FILE), jsonText({ version: NODES_VERSION, nodes: plan.nodes }));
  const outcomes: Outcome[] = [];
  for (const node of plan.planned) outcomes.push(await writeNode(node, authority, output));
  await update(clientPath, jsonText(client));

  // Printing comes last, because it fails if a program such as `head` closes the pipe.
  if (isNew) {
    output.stdout(`Created a new CA in ${directory}. Keep this directory private, and back it up.\n`);
  }
  plan.planned.forEach((node, at) => output.stdout(`${node.directory} (${node.host}): ${outcomes[at]}\n`));
  output.stdout(nextSteps(plan, outcomes, directory, installedCommand));
  return EXIT.ok;
}

async function writeNode(
  { name, host, directory, config, files }: PlannedNode,
  authority: CertificateAuthority,
  output: Output,
): Promise<Outcome> {
  await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
  let hasNewFiles = !existsSync(join(directory, "cert.pem"));
  if (hasNewFiles) {
    await issueCertificate(authority, { directory, name, hosts: [host], days: CERTIFICATE_DAYS });
  }
  for (const [file, text] of files) {
    const path = join(directory, file);
    const existing = readIfExists(path);
    if (existing === undefined) {
      await place(path, text, PRIVATE);
      hasNewFiles = true;
    } else if (existing !== text) {
      output.stderr(`warning: kept ${path}, which differs from ${join(directory, "..", file)}\n`);
    }
  }
  const outcome = await update(join(directory, CONFIG_FILE), jsonText(config));
  return outcome === "unchanged" && hasNewFiles ? "updated" : outcome;
}

async function update(path: string, text: string): Promise<Outcome> {
  const existing = readIfExists(path);
  if (existing === text) return "unchanged";
  await place(path, text, PRIVATE);
  return existing === undefined ? "created" : "updated";
}

function nextSteps(
  { planned, lacksBucketKeys }: InitPlan,
  outcomes: readonly Outcome[],
  directory: string,
  program: readonly string[],
): string {
  const created = planned.filter((_, at) => outcomes[at] === "created");
  const nodes = created.length > 0 ? created : planned;
  const steps = [
    lacksBucketKeys && [
      `Unless the nodes have an AWS profile, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION in\n${
        join(directory, KEYS_FILE)
      }, and copy that file into the nodes' directories:`,
      `walraft init ${shellQuote(directory)}`,
    ],
    installStep(nodes, program),
    outcomes.includes("updated") &&
    ["If an updated node is already installed, install it again with --replace."],
    [
      "Or run a node without systemd or root:",
      serveCommand(nodes[0]!.directory),
    ],
    [
      "When all nodes are running, connect:",
      `export WALRAFT_CONFIG=${shellQuote(resolve(directory, CLIENT_FILE))}`,
      "walraft status",
    ],
  ];
  return steps.filter((step) => step !== false).map((lines) => `\n${lines.join("\n  ")}\n`).join("");
}

function installStep(nodes: readonly PlannedNode[], program: readonly string[]): string[] {
  const isPortable = program.length === 1 && Deno.build.os === "linux";
  const command = isPortable ? `./${basename(program[0]!)}` : "walraft";
  const commands = nodes.flatMap(({ name, host, directory }) => {
    // scp would take a relative path with a colon for a remote one.
    const paths = [...isPortable ? program : [], directory].map((path) => resolve(path));
    return [
      ["scp", "-r", ...paths, host.includes(":") ? `[${host}]:` : `${host}:`],
      ["ssh", "-t", host, "sudo", shellQuote(command), "install", name],
    ];
  });
  return [
    isPortable ? "Install each node:" : "Install walraft on each machine, and then its node:",
    ...commands.map((words) => words.map(shellQuote).join(" ")),
  ];
}
