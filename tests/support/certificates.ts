import { CertificateAuthority } from "../../net/cli/certs/authority.ts";
import { MemberTls } from "../../net/peer/member_tls.ts";
import { ManualClock } from "./manual_clock.ts";

export interface CertificateFiles {
  readonly certificate: string;
  readonly key: string;
}

/** A private certificate authority (CA) in a temporary directory, which is removed on disposal. */
export class TestAuthority implements Disposable {
  readonly directory: string;
  /** The path of the CA certificate. */
  readonly file: string;
  /** The CA certificate in PEM format. */
  readonly text: string;
  readonly #authority: CertificateAuthority;

  constructor(authority: CertificateAuthority) {
    this.directory = Deno.makeTempDirSync({ prefix: "walraft-tls-" });
    this.file = `${this.directory}/ca.pem`;
    this.text = authority.certificate;
    this.#authority = authority;
    Deno.writeTextFileSync(this.file, this.text);
  }

  static async create(): Promise<TestAuthority> {
    return new TestAuthority(await CertificateAuthority.create());
  }

  /**
   * Issues a certificate for a loopback node or a client. If the name was signed before, the new certificate
   * overwrites the earlier files.
   */
  async sign(name: string, kind: "node" | "client" = "node"): Promise<CertificateFiles> {
    const { certificate, key } = await this.#authority.sign(name, kind === "node" ? ["127.0.0.1"] : [], 90);
    const files = { certificate: `${this.directory}/${name}.pem`, key: `${this.directory}/${name}-key.pem` };
    Deno.writeTextFileSync(files.key, key);
    Deno.writeTextFileSync(files.certificate, certificate);
    return files;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.directory, { recursive: true });
  }
}

/** Returns a node's peer TLS configuration, with a certificate for the given name. */
export async function memberTls(
  authority: TestAuthority,
  name: string,
  kind?: "node" | "client",
): Promise<MemberTls> {
  const files = { ...await authority.sign(name, kind), authority: authority.file };
  return new MemberTls({ files, clock: new ManualClock(), events: { event: () => {} } });
}
