import { createLocalJWKSet, type JSONWebKeySet } from "jose";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock, EventSink } from "../../../../core/base/ports.ts";
import { messageOf } from "../../../../core/base/thrown.ts";
import type { KeySource } from "./key_source.ts";

/** One version of a provider's keys. The same object is returned until the keys change. */
export type KeySet = ReturnType<typeof createLocalJWKSet>;

/**
 * Caches an identity provider's public keys. Requests trigger the reloads, so an idle node sends nothing. The
 * remote key set of `jose` is not used, because it has no size limit and rejects every token while the
 * provider is down.
 */
export class ProviderKeys {
  readonly #source: KeySource;
  readonly #clock: Clock;
  readonly #events: EventSink;
  #loaded: { readonly text: string; readonly keys: KeySet; readonly atMs: Milliseconds } | undefined;
  #loading: Promise<void> | undefined;
  #triedMs: Milliseconds = -Infinity;
  #failure: string | undefined;

  constructor(source: KeySource, clock: Clock, events: EventSink) {
    this.#source = source;
    this.#clock = clock;
    this.#events = events;
  }

  /** Why the last reload failed, or undefined if it succeeded. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /**
   * Returns the cached keys, or undefined if the caller must wait for `reload`. Aging keys are reloaded in the
   * background. Outdated keys are returned only during an outage, when waiting would delay every request.
   */
  cached(): KeySet | undefined {
    const ageMs = this.#ageMs();
    if (ageMs >= LIMITS.jwksFreshMs / 2) void this.reload();
    // On an idle node, the last failure may be old, and the provider may have recovered since.
    const isDown = this.#failure !== undefined && this.#clock.nowMs() - this.#triedMs < LIMITS.jwksFreshMs;
    const ageMsMax = isDown ? LIMITS.jwksOutageMsMax : LIMITS.jwksFreshMs;
    return ageMs < ageMsMax ? this.#loaded?.keys : undefined;
  }

  /** Reloads the keys unless that was tried recently. Resolves with the usable keys, if any, and never rejects. */
  async reload(): Promise<KeySet | undefined> {
    if (this.#loading === undefined && this.#clock.nowMs() - this.#triedMs >= LIMITS.jwksPauseMs) {
      this.#loading = this.#load().finally(() => {
        this.#triedMs = this.#clock.nowMs();
        this.#loading = undefined;
      });
    }
    await this.#loading;
    return this.#ageMs() < LIMITS.jwksOutageMsMax ? this.#loaded?.keys : undefined;
  }

  #ageMs(): Milliseconds {
    return this.#clock.nowMs() - (this.#loaded?.atMs ?? -Infinity);
  }

  async #load(): Promise<void> {
    try {
      const text = await this.#source();
      const keys = text === this.#loaded?.text ? this.#loaded.keys : parseKeys(text);
      if (keys !== this.#loaded?.keys || this.#failure !== undefined) {
        this.#events.event("jwks_loaded", { keys: keys.jwks().keys.length });
      }
      this.#loaded = { text, keys, atMs: this.#clock.nowMs() };
      this.#failure = undefined;
    } catch (error) {
      const failure = messageOf(error);
      if (this.#failure === undefined) this.#events.event("jwks_unavailable", { error: failure });
      this.#failure = failure;
    }
  }
}

function parseKeys(text: string): KeySet {
  try {
    const set: JSONWebKeySet = JSON.parse(text);
    // Web Crypto cannot import a public key that also lists its private key's operations.
    for (const key of set.keys) {
      if (Array.isArray(key.key_ops) && key.key_ops.includes("verify")) key.key_ops = ["verify"];
    }
    return createLocalJWKSet(set);
  } catch (cause) {
    throw new Error('the content is not a JSON Web Key Set, which has the form {"keys": [...]}', { cause });
  }
}
