import { chmod, mkdir, rename, writeFile } from "node:fs/promises";
import { entriesOf, pathForName } from "../backup/named_files.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { CertificateAuthority, hostsOf } from "./authority.ts";
import type { CertsOptions } from "./certs.ts";

const PUBLIC = 0o644;
const PRIVATE = 0o600;

/** Creates one certificate. If the CA does not exist yet, it is created first. */
export async function runCerts(
  { directory, name, hosts: named, days }: CertsOptions,
  { output, readFile }: CommandContext,
): Promise<number> {
  const authority = await openCertificateAuthority(directory, { output, readFile });
  const own = await pathForName(directory, await entriesOf(directory), name);
  const earlier = readIfThere(`${own}/cert.pem`, readFile);
  // If no hosts are given, reuse the previous certificate's hosts. Without hosts, a renewed node certificate
  // would become a client certificate, which other nodes reject.
  const hosts = named.length > 0 || earlier === undefined ? named : hostsOf(earlier);
  const { certificate, key } = await authority.sign(name, hosts, days);
  await mkdir(own, { recursive: true });
  // A running node may read the files between these writes and find that the key does not match the
  // certificate. That is harmless: the node keeps its old certificate and retries.
  await place(`${own}/key.pem`, key, PRIVATE);
  await place(`${own}/cert.pem`, certificate, PUBLIC);
  await place(`${own}/ca.pem`, authority.certificate, PUBLIC);
  const whom = hosts.length === 0 ? "a client" : `a node at ${hosts.join(", ")}`;
  output.stdout(`${own}: wrote ca.pem, and cert.pem and key.pem for ${whom}, valid for ${days} days\n`);
  return EXIT.ok;
}

async function openCertificateAuthority(
  directory: string,
  { output, readFile }: Pick<CommandContext, "output" | "readFile">,
): Promise<CertificateAuthority> {
  const [path, keyPath] = [`${directory}/ca.pem`, `${directory}/ca-key.pem`];
  const [certificate, key] = [readIfThere(path, readFile), readIfThere(keyPath, readFile)];
  if (certificate !== undefined && key !== undefined) {
    return await CertificateAuthority.open(certificate, key);
  }
  if (certificate !== undefined || key !== undefined) {
    const [there, missing] = key === undefined ? [path, keyPath] : [keyPath, path];
    throw new Error(
      `Cannot use the CA in ${directory}: ${there} exists, but ${missing} is missing; restore it, or use a new directory`,
    );
  }
  const made = await CertificateAuthority.create();
  await mkdir(directory, { recursive: true });
  await place(keyPath, made.key, PRIVATE);
  await place(path, made.certificate, PUBLIC);
  output.stderr(`Created a new CA in ${directory}. Existing nodes and clients do not trust it.\n`);
  return made;
}

function readIfThere(path: string, readFile: CommandContext["readFile"]): string | undefined {
  try {
    return readFile(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** Writes a file atomically, because a node may be using the old one. */
async function place(path: string, text: string, mode: number): Promise<void> {
  const siblingPath = `${path}.new`;
  await writeFile(siblingPath, text, { mode });
  // A leftover file from an earlier run may have a different mode.
  await chmod(siblingPath, mode);
  await rename(siblingPath, path);
}
