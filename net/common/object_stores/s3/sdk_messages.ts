/** The messages between a node and the process that runs the AWS SDK, and that process's place in a build. */
import type { AwsKeys, Role } from "./credential_source.ts";

/** The file that contains the SDK in a bundled build. `main.ts` uses this name too. */
export const SDK_BUNDLE = "walraft_aws.js";
/** The command with which a compiled binary runs that file. */
export const SDK_COMMAND = "aws-sdk";

/** A provider with everything that it needs, so that the SDK reads no settings of its own. */
export type SdkProvider =
  | { readonly kind: "container"; readonly url: string; readonly token: string | undefined }
  | { readonly kind: "instance"; readonly url: string }
  | { readonly kind: "web identity"; readonly role: Role; readonly token: string }
  | { readonly kind: "role"; readonly role: Role; readonly caller: AwsKeys };

export interface SdkRequest {
  readonly provider: SdkProvider;
  readonly timeoutMs: number;
  /** PEM text of CA certificates to trust in addition to the public CAs. */
  readonly authority: string | undefined;
}

/** The keys have the fields that a `credential_process` prints. */
export type SdkResponse =
  | { readonly keys: unknown }
  | { readonly reason: string; readonly isTransient: boolean };
