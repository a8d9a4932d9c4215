import { isIP } from "node:net";
import { command } from "../command.ts";
import { CONFIG } from "../options/shared_options.ts";
import { UsageError } from "../../common/usage_error.ts";

export interface CertsOptions {
  /** The CA's directory, which has a subdirectory for each certificate. */
  readonly folder: string;
  /** The certificate's subject. */
  readonly name: string;
  /** The node's host names and addresses. Empty for a client. */
  readonly hosts: readonly string[];
  readonly days: number;
}

export const CERTS = command({
  name: "certs",
  summary: "make certificates for nodes and clients, and a private authority that signs them",
  args: [
    { name: "<dir>", help: "folder of the authority, which is made where there is none" },
    { name: "<name>", help: "whom the certificate is for, such as node-1" },
  ],
  options: [
    {
      kind: "list",
      name: "host",
      value: "HOST",
      defaultText: "those of the certificate that is replaced; none: a client",
      help: "name or address at which others reach this node; repeatable",
    },
    {
      kind: "integer",
      name: "days",
      value: "COUNT",
      // Apple platforms reject server certificates that are valid for longer.
      default: 825,
      min: 1,
      max: 3_650,
      help: "how long the certificate is valid",
    },
    CONFIG,
  ],
  notes: `Writes

  DIR/ca.pem, DIR/ca-key.pem       the authority, at the first call; whoever has its key can make certificates
  DIR/NAME/cert.pem, NAME/key.pem  the certificate and its key
  DIR/NAME/ca.pem                  a copy, so that the folder DIR/NAME is all that its machine needs

For two nodes and a client:

  walraft certs certs node-1 --host 10.0.0.1
  walraft certs certs node-2 --host 10.0.0.2 --host node-2.example
  walraft certs certs admin

Clients of dqlite's protocol show a certificate instead of a token. Its name says what they may do: admin, or the id of
a token that "walraft token list" shows.

A certificate of a node is also valid for localhost, 127.0.0.1 and ::1. To renew one, call this again: \`walraft certs certs
node-1\`. Its node takes the new files without a restart.`,
  read({ dir, name, host: hosts, days }, reader): CertsOptions {
    if (!/^[A-Za-z0-9][\w.@-]{0,63}$/.test(name) || /^ca(-key)?\.pem$/.test(name)) {
      throw new UsageError(
        `Cannot make a certificate for "${name}": a name has up to 64 letters, digits, dots and dashes, such as node-1`,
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
    return { folder: dir, name, hosts, days };
  },
  run: async (options, context) => await (await import("./make_certificate.ts")).runCerts(options, context),
});
