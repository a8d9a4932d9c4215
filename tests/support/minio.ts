/** Runs MinIO locally, for tests that need a real object store. */
import { freePorts } from "./free_ports.ts";
import { isMissing } from "./installed_program.ts";

/** Pass this as a test's `ignore` option. */
export const isMinioMissing: boolean = await isMissing("minio", {
  installer: "micromamba",
  command: "micromamba create -p DIR -c conda-forge minio-server",
});

const [USER, PASSWORD] = ["walraft", "walraft-secret"];

/** A loopback MinIO server with one empty bucket. */
export class Minio implements Disposable {
  readonly url = "s3://archive";
  /** The environment variables that walraft and other programs need to connect. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft_minio_" });
  readonly #port = freePorts(2);
  #process: Deno.ChildProcess;

  constructor() {
    // MinIO treats each directory as a bucket.
    Deno.mkdirSync(`${this.#directory}/archive`);
    this.environment = {
      AWS_ACCESS_KEY_ID: USER,
      AWS_SECRET_ACCESS_KEY: PASSWORD,
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${this.#port}`,
      AWS_REGION: "us-east-1",
      // Litestream cannot use S3 at all if a CA bundle is set.
      AWS_CA_BUNDLE: "",
    };
    this.#process = this.#spawn();
  }

  static async start(): Promise<Minio> {
    const minio = new Minio();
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
    Deno.removeSync(this.#directory, { recursive: true });
  }

  #spawn(): Deno.ChildProcess {
    const [port, consolePort] = [this.#port, this.#port + 1];
    return new Deno.Command("minio", {
      args: [
        "server",
        this.#directory,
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
        const response = await fetch(`${this.environment.AWS_ENDPOINT_URL_S3}/minio/health/ready`);
        await response.body?.cancel();
        if (response.ok) return;
      } catch (error) {
        if (Date.now() > untilMs) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}
