/** Runs MinIO locally, for tests that need a real object store. */
import { type TrustingFetch, trustingFetch } from "../../net/common/fetch/trusting_fetch.ts";
import { freePorts } from "./free_ports.ts";
import { isMissing } from "./installed_program.ts";

/** Pass this as a test's `ignore` option. */
export const isMinioMissing: boolean = await isMissing("minio", {
  command: "micromamba create -p DIR -c conda-forge minio-server",
});

const [USER, PASSWORD] = ["walraft", "walraft-secret"];

interface MinioOptions {
  /** A self-signed certificate and its key, in PEM format. If omitted, the server uses plain HTTP. */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Additional environment variables for the server. */
  readonly variables?: Readonly<Record<string, string>>;
}

/** A loopback MinIO server with one empty bucket. */
export class Minio implements Disposable {
  readonly url = "s3://archive";
  /** The environment variables that walraft and other programs need to connect. */
  readonly environment: Readonly<Record<string, string>>;
  /** A `fetch` that trusts the server's certificate. */
  readonly fetch: TrustingFetch;
  /** A temporary directory, which is removed on disposal. */
  readonly directory = Deno.makeTempDirSync({ prefix: "walraft_minio_" });
  readonly #port = freePorts(2);
  readonly #variables: MinioOptions["variables"];
  #process: Deno.ChildProcess;

  constructor({ tls, variables }: MinioOptions = {}) {
    this.#variables = variables;
    this.fetch = tls === undefined ? fetch : trustingFetch(tls.cert);
    // MinIO treats each directory as a bucket.
    Deno.mkdirSync(`${this.directory}/data/archive`, { recursive: true });
    const certificates = `${this.directory}/certs`;
    Deno.mkdirSync(certificates);
    if (tls !== undefined) {
      Deno.writeTextFileSync(`${certificates}/public.crt`, tls.cert);
      Deno.writeTextFileSync(`${certificates}/private.key`, tls.key);
    }
    this.environment = {
      AWS_ACCESS_KEY_ID: USER,
      AWS_SECRET_ACCESS_KEY: PASSWORD,
      AWS_ENDPOINT_URL_S3: `${tls === undefined ? "http" : "https"}://127.0.0.1:${this.#port}`,
      AWS_REGION: "us-east-1",
      // Litestream cannot use S3 at all if a CA bundle is set.
      AWS_CA_BUNDLE: tls === undefined ? "" : `${certificates}/public.crt`,
    };
    this.#process = this.#spawn();
  }

  static async start(options?: MinioOptions): Promise<Minio> {
    const minio = new Minio(options);
    await minio.#responses();
    return minio;
  }

  /** Kills the server abruptly, as a power failure would. */
  async kill(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#process.status;
  }

  /** Restarts the server after a call to `kill`. The address and the stored objects stay the same. */
  async restart(): Promise<void> {
    this.#process = this.#spawn();
    await this.#responses();
  }

  [Symbol.dispose](): void {
    try {
      this.#process.kill("SIGKILL");
    } catch {
      // The test has already killed the server.
    }
    Deno.removeSync(this.directory, { recursive: true });
  }

  #spawn(): Deno.ChildProcess {
    const [port, consolePort] = [this.#port, this.#port + 1];
    return new Deno.Command("minio", {
      args: [
        "server",
        `${this.directory}/data`,
        "--certs-dir",
        `${this.directory}/certs`,
        "--address",
        `127.0.0.1:${port}`,
        "--console-address",
        `127.0.0.1:${consolePort}`,
      ],
      env: {
        MINIO_ROOT_USER: USER,
        MINIO_ROOT_PASSWORD: PASSWORD,
        MINIO_BROWSER: "off",
        MINIO_UPDATE: "off",
        ...this.#variables,
      },
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  async #responses(): Promise<void> {
    const untilMs = Date.now() + 60_000;
    for (;;) {
      try {
        // `health/ready` succeeds earlier, while S3 requests still fail with status 503.
        const response = await this.fetch(`${this.environment.AWS_ENDPOINT_URL_S3}/minio/health/cluster`, {});
        await response.body?.cancel();
        if (response.ok) return;
        throw new Error(`MinIO is not ready: ${response.headers.get("x-minio-server-status")}`);
      } catch (error) {
        if (Date.now() > untilMs) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}
