import { X509Certificate } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { mayHaveSigned } from "../../common/tcp/certificate_expiry.ts";
import { entriesOf, pathForName } from "../backup/named_files.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { CertificateAuthority, hostsOf } from "./authority.ts";
import type { CertsOptions } from "./certs.ts";
import { place, PRIVATE, PUBLIC, readIfExists } from "./placed_files.ts";

/** Creates one certificate. If the CA does not exist yet, it is created first. */
export async function runCerts(
  { directory, name, hosts: named, days }: CertsOptions,
  { output }: CommandContext,
): Promise<number> {
  const { authority, isNew } = await openCertificateAuthority(directory);
  if (isNew) output.stderr(`Created a new CA in ${directory}. Existing nodes and clients do not trust it.\n`);
  const own = await pathForName(directory, await entriesOf(directory), name);
  const earlier = readIfExists(`${own}/cert.pem`);
  // If no hosts are given, reuse the previous certificate's hosts. Without hosts, a renewed node certificate
  // would become a client certificate, which other nodes reject.
  const hosts = named.length > 0 || earlier === undefined ? named : hostsOf(earlier);
  await mkdir(own, { recursive: true });
  await issueCertificate(authority, { directory: own, name, hosts, days });
  const whom = hosts.length === 0 ? "a client" : `a node at ${hosts.join(", ")}`;
  output.stdout(`${own}: wrote ca.pem, and cert.pem and key.pem for ${whom}, valid for ${days} days\n`);
  return EXIT.ok;
}

/** Writes a certificate and its key directly into `directory`. The certificate comes last. */
export async function issueCertificate(
  authority: CertificateAuthority,
  { directory, name, hosts, days }: CertsOptions,
): Promise<void> {
  const { certificate, key } = await authority.sign(name, hosts, days);
  // A running node may read the files between these writes and find that the key does not match the
  // certificate. That is harmless: the node keeps its old certificate and retries.
  await place(`${directory}/ca.pem`, authority.certificate, PUBLIC);
  await place(`${directory}/key.pem`, key, PRIVATE);
  await place(`${directory}/cert.pem`, certificate, PUBLIC);
}

export async function openCertificateAuthority(
  directory: string,
): Promise<{ authority: CertificateAuthority; isNew: boolean }> {
  const [path, keyPath] = [`${directory}/ca.pem`, `${directory}/ca-key.pem`];
  const [certificate, key] = [readIfExists(path), readIfExists(keyPath)];
  if (certificate !== undefined && key !== undefined) {
    const authority = await CertificateAuthority.open(certificate, key);
    if (await hasMatchingKey(authority)) return { authority, isNew: false };
    throw new Error(
      `Cannot use the CA in ${directory}: ${keyPath} does not match the first certificate in ${path}; ` +
        "restore both files from the same CA",
    );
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
  return { authority: made, isNew: true };
}

async function hasMatchingKey(authority: CertificateAuthority): Promise<boolean> {
  const trial = await authority.sign("trial", [], 1);
  return mayHaveSigned(new X509Certificate(authority.certificate), new X509Certificate(trial.certificate));
}
