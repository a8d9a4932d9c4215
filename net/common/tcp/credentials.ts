import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { decodeFile } from "../file_encoding.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import { type AuthorityNames, authorityNames } from "./authority_names.ts";
import { expiryMs } from "./certificate_expiry.ts";
import { withoutByteOrderMarks } from "../secret_file.ts";
import { isPipeOrDevice } from "../special_files.ts";
import { trialClientHandshake, trialHandshake } from "./trial_handshake.ts";

export interface TlsFiles {
  /** The file with this node's certificate and any intermediate certificates. */
  readonly certificate: string;
  readonly key: string;
  /** The file with the CA certificates used to verify the other side. */
  readonly authority?: string | undefined;
  /** The CA file that other nodes verify the certificate with, if it also identifies this node to them. */
  readonly peerAuthority?: string | undefined;
}

export interface TlsOptions {
  readonly files: TlsFiles;
  /** The command-line options that named the files, for error messages. */
  readonly origins?: TlsFiles;
  readonly clock: Clock;
  readonly events: EventSink;
  /**
   * An extra check that runs after the certificate has been validated. If the certificate is unsuitable, the
   * check returns the reason.
   */
  readonly problem?: (certificate: X509Certificate) => string | undefined;
}

/** The minimum interval between checks for changed files. */
const CHECK_INTERVAL_MS = 1_000;
/** Rejected files are tested again after this long, because a certificate may not have been valid yet. */
const RETRY_INTERVAL_MS = 10_000;
const DAY_MS = 86_400_000;
/** Warnings start this long before a certificate expires. */
const WARN_MS = 30 * DAY_MS;
const ADVICE = "`walraft certs` creates certificates";
const ORIGINS = { certificate: "--tls-cert", key: "--tls-key", authority: "--tls-ca" };
/** One file may hold both the key and the certificates, but the parsers read only its first PEM block. */
const KEY_BLOCKS = /-----BEGIN ([A-Z ]*PRIVATE KEY|EC PARAMETERS)-----.*?-----END \1-----\s*/gs;
const OTHER_BLOCKS = /-----BEGIN (CERTIFICATE|EC PARAMETERS)-----.*?-----END \1-----\s*/gs;

/**
 * This node's certificate, private key and trusted CA. Changed files are reloaded on the next use. If the new
 * files are unusable, the node logs an event and keeps the previous credentials.
 */
export class CredentialFiles {
  readonly #options: TlsOptions;
  #lookedMs: Milliseconds;
  /** The file contents at the last check, even if they were unusable. */
  #pems: PemStrings;
  #inUse: Credentials;
  #warnedMs = -Infinity;
  /** Why the files are not in use. */
  #problem: string | undefined;
  #retryMs = Infinity;
  /** Reloads run one at a time. This is the last one, and it never rejects. */
  #reloading: Promise<void>;
  /**
   * Whether any version of the files has passed a trial handshake. Until then, there are no working credentials
   * to protect, or the cluster's nodes trust only each other's issuers.
   */
  #hasPassedTrial = false;

  /** @throws NodeError bad_request when the files cannot be used */
  constructor(options: TlsOptions) {
    this.#options = options;
    this.#lookedMs = options.clock.nowMs();
    this.#pems = readPems(options.files);
    this.#inUse = openCredentials(options, this.#pems);
    this.#reloading = trialProblem(options, this.#pems).then((problem) => {
      this.#hasPassedTrial = problem === undefined;
    });
    this.#warnInTime();
  }

  /** The credentials in use, which a reload may be about to replace. */
  get current(): Credentials {
    this.#look(CHECK_INTERVAL_MS);
    return this.#inUse;
  }

  /** Returns the credentials for a new connection, after any reload. */
  async latest(): Promise<Credentials> {
    this.#look(CHECK_INTERVAL_MS);
    await this.#reloading;
    return this.#inUse;
  }

  /** Reads the files now, and returns why a restarted node could not use them. */
  async problem(): Promise<string | undefined> {
    this.#look(0);
    await this.#reloading;
    return this.#problem;
  }

  #look(intervalMs: Milliseconds): void {
    const { clock, files } = this.#options;
    const nowMs = clock.nowMs();
    if (nowMs - this.#lookedMs < intervalMs) return;
    this.#lookedMs = nowMs;
    const hasPipe = Object.values(files).some((path) => path !== undefined && isPipeOrDevice(path));
    const pems = hasPipe ? this.#pems : readPems(files);
    if (isDeepStrictEqual(pems, this.#pems) && nowMs < this.#retryMs) return this.#warnInTime();
    this.#pems = pems;
    this.#retryMs = Infinity;
    this.#reloading = this.#reloading.then(() => this.#reload(pems));
  }

  async #reload(pems: PemStrings): Promise<void> {
    const { clock, files, events } = this.#options;
    try {
      const next = openCredentials(this.#options, pems);
      checkSameName(this.#options, next, this.#inUse);
      const problem = await trialProblem(this.#options, pems);
      if (problem === undefined) this.#hasPassedTrial = true;
      else if (this.#hasPassedTrial) throw problem;
      this.#inUse = next;
      this.#problem = undefined;
      this.#warnedMs = -Infinity;
      events.event("certificate_changed", { file: files.certificate });
    } catch (cause) {
      const error = (cause as Error).message;
      if (error !== this.#problem) events.event("certificate_unusable", { error });
      this.#problem = error;
      this.#retryMs = clock.nowMs() + RETRY_INTERVAL_MS;
    }
    this.#warnInTime();
  }

  /** Returns the time left before the credentials that new connections use expire. */
  leftMs(): Milliseconds {
    return this.current.expiresMs - this.#options.clock.wallMs();
  }

  /** Logs a daily warning while the certificate is close to expiry. A single warning would be easy to miss. */
  #warnInTime(): void {
    const { clock, events, files } = this.#options;
    const until = new Date(this.#inUse.expiresMs);
    const nowMs = clock.nowMs();
    if (nowMs - this.#warnedMs < DAY_MS || until.getTime() - clock.wallMs() > WARN_MS) return;
    this.#warnedMs = nowMs;
    events.event("certificate_expires", { file: files.certificate, at: until.toISOString(), advice: ADVICE });
  }
}

/** The contents of each file, or the error from reading it. */
type PemStrings = { readonly [Name in keyof Required<TlsFiles>]: string | Error };

export interface Credentials {
  /**
   * The credentials in PEM form. They are needed because, in Deno, some `node:tls` functions do not accept
   * `context`.
   */
  readonly pem: SecureContextOptions;
  readonly context: SecureContext;
  readonly certificate: X509Certificate;
  readonly authority: X509Certificate | undefined;
  /** See `expiryMs`. */
  readonly expiresMs: Milliseconds;
  readonly authorityNames: AuthorityNames;
}

function readPems({ certificate, key, authority, peerAuthority }: TlsFiles): PemStrings {
  const read = (file: string, omitted?: RegExp): string | Error => {
    try {
      const text = withoutByteOrderMarks(decodeFile(readFileSync(file)));
      return omitted === undefined ? text : text.replace(omitted, "");
    } catch (error) {
      return error as Error;
    }
  };
  return {
    certificate: read(certificate, KEY_BLOCKS),
    key: read(key, OTHER_BLOCKS),
    authority: authority === undefined ? "" : read(authority),
    peerAuthority: peerAuthority === undefined ? "" : read(peerAuthority),
  };
}

/**
 * Validates the files and throws a NodeError if they are unusable. Without this check, `node:tls` would
 * accept such files and then fail every handshake.
 */
function openCredentials(options: TlsOptions, pems: PemStrings): Credentials {
  const parse = <T>(name: keyof TlsFiles, parseText: (text: string) => T): T => {
    const text = pems[name];
    try {
      if (text instanceof Error) throw text;
      return parseText(text);
    } catch (error) {
      throw unusable(options, name, (error as Error).message);
    }
  };
  const certificate = parse("certificate", (text) => new X509Certificate(text));
  const problem = options.problem?.(certificate);
  if (problem !== undefined) throw unusable(options, "certificate", problem);
  const key = parse("key", createPrivateKey);
  if (!certificate.checkPrivateKey(key)) {
    throw unusable(options, "key", `it does not match the certificate ${options.files.certificate}`);
  }
  const authority = options.files.authority === undefined
    ? undefined
    : parse("authority", (text) => new X509Certificate(text));
  const [cert, privateKey, ca] = [pems.certificate, pems.key, pems.authority] as string[];
  const pem = { cert, key: privateKey, ...(authority === undefined ? {} : { ca }) } as SecureContextOptions;
  return {
    pem,
    context: parse("certificate", () => createSecureContext(pem)),
    certificate,
    authority,
    expiresMs: expiryMs(certificate, cert!, ca!),
    authorityNames: authorityNames(cert!, ca!),
  };
}

/** Returns the error for a certificate that clients, or other nodes with the same CA file, would reject. */
export async function trialProblem(
  options: Pick<TlsOptions, "files" | "origins">,
  { certificate, key, peerAuthority }: PemStrings = readPems(options.files),
): Promise<NodeError | undefined> {
  const file = options.files.peerAuthority;
  const pem = { cert: String(certificate), key: String(key) };
  const reason = file === undefined
    ? await trialClientHandshake(pem)
    : peerAuthority instanceof Error
    ? peerAuthority.message
    : await trialHandshake({ ...pem, ca: peerAuthority }, file);
  return reason === undefined ? undefined : unusable(options, "certificate", reason);
}

/** A reloaded certificate must keep its name, or peers would reject this node when it next reconnects. */
function checkSameName(options: TlsOptions, next: Credentials, inUse: Credentials): void {
  const name = next.certificate.toLegacyObject().subject?.CN;
  const known = inUse.certificate.toLegacyObject().subject?.CN;
  if (options.files.peerAuthority === undefined || name === known) return;
  throw unusable(options, "certificate", `it belongs to ${name}, but this node is ${known}`);
}

function unusable(
  { files, origins = ORIGINS }: Pick<TlsOptions, "files" | "origins">,
  name: keyof TlsFiles,
  reason: string,
): NodeError {
  const field = origins[name];
  return new NodeError(
    "bad_request",
    `Cannot use ${files[name]} for ${field}: ${reason}; ${ADVICE}`,
    field === undefined ? {} : { field },
  );
}
