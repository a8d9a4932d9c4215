import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";

export interface TlsFiles {
  /** Certificate of this node, and those between it and its authority. */
  readonly certificate: string;
  readonly key: string;
  /** Authorities whose certificates let the other side in. */
  readonly authority?: string | undefined;
}

export interface TlsOptions {
  readonly files: TlsFiles;
  /** Which options of the command line name the files, for errors. */
  readonly origins?: TlsFiles;
  readonly clock: Clock;
  readonly events: EventSink;
  /** Why a certificate would be of no use, although it is valid. */
  readonly problem?: (certificate: X509Certificate) => string | undefined;
}

/** How often, at most, the files are compared with what is in use. */
const LOOK_MS = 1_000;
const DAY_MS = 86_400_000;
/** Before the certificate expires. */
const WARN_MS = 30 * DAY_MS;
const ADVICE = "`walraft certs` makes certificates";
const ORIGINS = { certificate: "--tls-cert", key: "--tls-key", authority: "--tls-ca" };

/**
 * Certificate and key of this node, and the authority that it trusts. Each use looks at the files. New files are used from then on;
 * files that cannot be used are told as an event.
 */
export class CredentialFiles {
  readonly #options: TlsOptions;
  #lookedMs: Milliseconds;
  /** The files at the last look, whether they were of use or not. */
  #texts: Texts;
  #inUse: Credentials;
  #warnedMs = -Infinity;

  /** @throws NodeError bad_request when the files cannot be used */
  constructor(options: TlsOptions) {
    this.#options = options;
    this.#lookedMs = options.clock.nowMs();
    this.#texts = readTexts(options.files);
    this.#inUse = openCredentials(options, this.#texts);
    this.#warnInTime();
  }

  get current(): Credentials {
    this.#look();
    return this.#inUse;
  }

  #look(): void {
    const { clock, files, events } = this.#options;
    const nowMs = clock.nowMs();
    if (nowMs - this.#lookedMs < LOOK_MS) return;
    this.#lookedMs = nowMs;
    const texts = readTexts(files);
    if (!isDeepStrictEqual(texts, this.#texts)) {
      this.#texts = texts;
      try {
        this.#inUse = openCredentials(this.#options, texts);
        this.#warnedMs = -Infinity;
        events.event("certificate_changed", { file: files.certificate });
      } catch (error) {
        events.event("certificate_unusable", { error: (error as Error).message });
      }
    }
    this.#warnInTime();
  }

  /** Time until the certificate for new connections expires. */
  leftMs(): Milliseconds {
    return this.current.certificate.validToDate.getTime() - this.#options.clock.wallMs();
  }

  /** Once a day: nobody reads what a log said a month ago. */
  #warnInTime(): void {
    const { clock, events, files } = this.#options;
    const until = this.#inUse.certificate.validToDate;
    const nowMs = clock.nowMs();
    if (nowMs - this.#warnedMs < DAY_MS || until.getTime() - clock.wallMs() > WARN_MS) return;
    this.#warnedMs = nowMs;
    events.event("certificate_expires", { file: files.certificate, at: until.toISOString(), advice: ADVICE });
  }
}

/** Each file, or why it cannot be read. */
type Texts = { readonly [Name in keyof Required<TlsFiles>]: string | Error };

export interface Credentials {
  /** For functions of `node:tls` that accept no `context` in Deno. */
  readonly pem: SecureContextOptions;
  readonly context: SecureContext;
  readonly certificate: X509Certificate;
  readonly authority: X509Certificate | undefined;
}

function readTexts({ certificate, key, authority }: TlsFiles): Texts {
  const read = (file: string): string | Error => {
    try {
      return readFileSync(file, "utf8");
    } catch (error) {
      return error as Error;
    }
  };
  return {
    certificate: read(certificate),
    key: read(key),
    authority: authority === undefined ? "" : read(authority),
  };
}

/** Throws NodeError: `node:tls` itself would only fail at every handshake. */
function openCredentials(options: TlsOptions, texts: Texts): Credentials {
  const parse = <T>(name: keyof TlsFiles, parseText: (text: string) => T): T => {
    const text = texts[name];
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
    throw unusable(options, "key", `it is not the key of ${options.files.certificate}`);
  }
  const authority = options.files.authority === undefined
    ? undefined
    : parse("authority", (text) => new X509Certificate(text));
  const [cert, privateKey, ca] = [texts.certificate, texts.key, texts.authority] as string[];
  const pem = { cert, key: privateKey, ...(authority === undefined ? {} : { ca }) } as SecureContextOptions;
  return {
    pem,
    context: createSecureContext(pem),
    certificate,
    authority,
  };
}

function unusable(
  { files, origins = ORIGINS }: TlsOptions,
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
