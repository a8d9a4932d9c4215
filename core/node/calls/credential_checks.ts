/** Makes the leader check the credential of a request again, if tokens have changed since its node checked it. */
import type { Milliseconds } from "../../base/ids.ts";
import type { Caller } from "../../base/ports.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Group } from "../../group/group.ts";
import { WRITE_METHODS } from "../../group/group_calls.ts";
import { describeDatabase } from "../../group/reads/read_path.ts";
import {
  type CheckedCredential,
  CREDENTIAL_CHECK,
  type WithCredential,
} from "../../base/checked_credential.ts";
import type { ForwardedMessages } from "./forwarded_messages.ts";
import type { PeerHandlers } from "./peer_calls.ts";

/** Returns undefined if there is nothing to wait for. Rejects with `unauthorized` or `forbidden`. */
export type CheckCredential = (
  credential: CheckedCredential | undefined,
  timeoutMs: Milliseconds,
) => Promise<unknown> | undefined;

type Handler = (request: never, timeoutMs: Milliseconds, from: Caller) => Promise<unknown>;

const CHECKED_FIRST = [
  ...WRITE_METHODS,
  "write_queued",
  "mount_acquire",
  "mount_acquire_directory",
  "mount_read",
  "mount_commit",
] as const;

export function credentialCheck(group: Group, passed: ForwardedMessages): CheckCredential {
  const { driver, reads, versions, options: { clock, log, store } } = group;
  const checkNow: CheckCredential = (credential, timeoutMs) => {
    const settings = store.find(SETTINGS_DATABASE);
    if (settings !== undefined && describeDatabase(settings).index === credential!.settingsIndex) {
      return undefined;
    }
    // An older node would pass on a credential that another cluster of its fleet has checked.
    if (!versions.supports("credential_checks", { ignoresUnknown: true })) return undefined;
    const body = new TextEncoder().encode(JSON.stringify(credential));
    return passed.has(CREDENTIAL_CHECK)
      ? passed.handle({ protocol: CREDENTIAL_CHECK, body }, timeoutMs)
      : undefined;
  };
  return (credential, timeoutMs) => {
    if (credential === undefined) return undefined;
    // A new leader may not have published a revocation that its predecessor acknowledged.
    const isNew = driver.role === "leader" && log.termAt(store.publishedIndex) !== driver.raft.term;
    if (!isNew) return checkNow(credential, timeoutMs);
    return reads.catchUp(clock.nowMs() + timeoutMs).then(() => checkNow(credential, timeoutMs));
  };
}

/** Adds the check to the handlers. `HeldTransactions` checks the steps of a transaction itself. */
export function withCredentialChecks(handlers: PeerHandlers, check: CheckCredential): PeerHandlers {
  const checkFirst = (handler: Handler): Handler => (request, timeoutMs, from) => {
    const run = (): Promise<unknown> => handler(request, timeoutMs, from);
    return check((request as WithCredential).credential, timeoutMs)?.then(run) ?? run();
  };
  return {
    ...handlers,
    ...Object.fromEntries(CHECKED_FIRST.map((method) => [method, checkFirst(handlers[method])])),
    // A deposed leader learns of a revocation only while it confirms the read.
    query: (request, timeoutMs, from) =>
      handlers.query(request, timeoutMs, from).finally(() => check(request.credential, timeoutMs)),
  };
}
