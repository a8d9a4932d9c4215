import { isIP } from "node:net";
import { command } from "../command.ts";
import { CONFIG } from "../../options/shared_options.ts";
import { UsageError } from "../../common/usage_error.ts";

export interface CertsOptions {
  /** The CA's directory, which has a subdirectory for each certificate. */
  readonly directory: string;
  /** The certificate's subject. */
  readonly name: string;
  /** The node's host names and addresses. Empty for a client. */
  readonly hosts: readonly string[];
  readonly days: number;
}

/** Apple platforms reject server certificates that are valid for longer. */
export const CERTIFICATE_DAYS = 825;

export const CERTS = command({
  name: "certs",
  summary: "create TLS certificates for nodes and clients, signed by a private CA",
  args: [
    { name: "<dir>", help: "directory of the certificate authority (CA); created if needed" },
    { name: "<name>", help: "name of the node or client, such as node-1" },
  ],
  options: [
    {
      kind: "list",
      name: "host",
      value: "HOST",
      defaultText:
        "the hosts in the certificate being renewed; without hosts, a client certificate is created",
      help: "host name or IP address of the node; repeatable",
    },
    {
      kind: "integer",
      name: "days",
      value: "COUNT",
      default: CERTIFICATE_DAYS,
      min: 1,
      max: 3_650,
      help: "validity period in days",
    },
    CONFIG,
  ],
  examples: [
    "walraft certs ./certs node-1 --host 10.0.0.1",
    "walraft certs ./certs node-2 --host 10.0.0.2 --host node-2.example",
    "walraft certs ./certs admin",
  ],
  notes: `The command writes these files:
  DIR/ca.pem, DIR/ca-key.pem           the CA, created on first use; anyone with its key can issue certificates
  DIR/NAME/cert.pem, DIR/NAME/key.pem  the certificate and its private key
  DIR/NAME/ca.pem                      a copy of the CA certificate, so that DIR/NAME is self-contained

dqlite clients authenticate with a certificate instead of a token. The certificate's name determines their
permissions: use admin, or a token ID from walraft token list.

Node certificates are also valid for localhost, 127.0.0.1 and ::1. To renew a certificate, run the command
again with the same name. The node picks up the new files without a restart.`,
  read({ dir, name, host: hosts, days }, reader): CertsOptions {
    if (!/^[A-Za-z0-9][\w.@-]{0,63}$/.test(name) || /^ca(-key)?\.pem$/.test(name)) {
      throw new UsageError(
        `Cannot create a certificate for "${name}": use up to 64 letters, digits, dots and dashes, such as node-1`,
      );
    }
    for (const host of hosts) {
      if (isIP(host) !== 0 || /^(\*\.)?[A-Za-z0-9]([\w.-]{0,251}[A-Za-z0-9])?$/.test(host)) continue;
      throw new UsageError(
        `Cannot use "${host}" for ${
          reader.origin("host")
        }: it must be a name or an address without a port, such as 10.0.0.1`,
      );
    }
    return { directory: dir, name, hosts, days };
  },
  run: async (options, context) => await (await import("./make_certificate.ts")).runCerts(options, context),
});
