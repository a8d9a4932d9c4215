/** Runs SeaweedFS locally, as a second S3 server next to MinIO. */
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "./free_ports.ts";
import { isMissing } from "./installed_program.ts";

/** Pass this as a test's `ignore` option. */
export const isSeaweedMissing: boolean = await isMissing("weed", {
  command: "micromamba create -p DIR -c conda-forge seaweedfs",
});

const [USER, PASSWORD] = ["walraft", "walraft-secret"];
const SERVICES = ["s3", "master", "volume", "filer"];

/** A loopback SeaweedFS server with one empty bucket. */
export class Seaweed implements Disposable {
  readonly url = "s3://archive";
  readonly #port = freePorts(2 * SERVICES.length);
  /** The environment variables that walraft needs to connect. */
  readonly environment: Readonly<Record<string, string>> = {
    AWS_ACCESS_KEY_ID: USER,
    AWS_SECRET_ACCESS_KEY: PASSWORD,
    AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${this.#port}`,
    AWS_REGION: "us-east-1",
  };
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft_seaweed_" });
  readonly #process = new Deno.Command("weed", {
    args: [
      ...["server", "-s3", "-ip=127.0.0.1", `-dir=${this.#directory}`, "-s3.port.iceberg=0"],
      ...[
        "-master.telemetry=false",
        "-master.peers=none",
        "-master.volumeSizeLimitMB=256",
        "-volume.max=100",
      ],
      ...["s3", "filer"].map((name) => `-${name}.localSocket=${this.#directory}/${name}.sock`),
      ...SERVICES.flatMap((name, at) => [
        `-${name}.port=${this.#port + 2 * at}`,
        `-${name}.port.grpc=${this.#port + 2 * at + 1}`,
      ]),
    ],
    cwd: this.#directory,
    env: this.environment,
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();

  static async start(): Promise<Seaweed> {
    const server = new Seaweed();
    const [s3, filer] = ["s3", "filer"].map((name) =>
      `http://127.0.0.1:${server.#port + 2 * SERVICES.indexOf(name)}`
    );
    const succeeds = (url: string, method: string): Promise<boolean> =>
      fetch(url, { method }).then((response) => response.text().then(() => response.ok), () => false);
    for (const untilMs = Date.now() + 60_000; Date.now() < untilMs; await sleep(100)) {
      // A bucket is a directory of the filer.
      if (await succeeds(`${s3}/healthz`, "GET") && await succeeds(`${filer}/buckets/archive/`, "POST")) {
        return server;
      }
    }
    server[Symbol.dispose]();
    throw new Error("SeaweedFS did not start");
  }

  [Symbol.dispose](): void {
    this.#process.kill("SIGKILL");
    Deno.removeSync(this.#directory, { recursive: true });
  }
}
