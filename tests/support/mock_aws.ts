/** A loopback server that imitates STS, a container agent, the EC2 metadata service and an empty bucket. */

export interface MockRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Headers;
  readonly form: Readonly<Record<string, string>>;
  /** The access key that signed the request. */
  readonly signer: string | undefined;
}

const ROLES_PATH = "/latest/meta-data/iam/security-credentials/";

export class MockAws implements AsyncDisposable {
  /** The requests to the credential services. */
  readonly requests: MockRequest[] = [];
  readonly bucketRequests: MockRequest[] = [];
  /** The access keys that the bucket rejects as expired. */
  readonly revoked = new Set<string>();
  /** Replaces the response of the credential services, unless it returns undefined. */
  override: (request: MockRequest) => Response | Promise<Response> | undefined = () => undefined;
  readonly #wallMs: () => number;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  readonly url: string;
  /** Points every AWS endpoint at this server, so that a test cannot reach a real one. */
  readonly environment: Readonly<Record<string, string>>;
  #issued = 0;

  /** The issued keys are named `key1`, `key2` and so on. Each is valid for an hour. */
  constructor(wallMs: () => number = Date.now, tls?: Deno.TlsCertifiedKeyPem) {
    this.#wallMs = wallMs;
    const options = { hostname: "127.0.0.1", port: 0, onListen: () => {}, ...tls };
    this.#server = Deno.serve(options, (request) => this.#respond(request));
    this.url = `${tls === undefined ? "http" : "https"}://127.0.0.1:${this.#server.addr.port}`;
    this.environment = {
      AWS_ENDPOINT_URL_S3: this.url,
      AWS_ENDPOINT_URL_STS: `${this.url}/sts`,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: this.url,
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }

  async #respond(raw: Request): Promise<Response> {
    const { method, headers } = raw;
    const path = new URL(raw.url).pathname;
    const form = Object.fromEntries(new URLSearchParams(await raw.text()));
    const signer = /Credential=(\w+)\//.exec(headers.get("authorization") ?? "")?.[1];
    const request = { method, path, headers, form, signer };
    if (path.startsWith("/bucket")) {
      this.bucketRequests.push(request);
      if (this.revoked.has(signer ?? "")) return MockAws.error(400, "ExpiredToken", "The token has expired");
      if (method === "GET" && path !== "/bucket") return MockAws.error(404, "NoSuchKey", "No such key");
      if (new URL(raw.url).searchParams.has("delete")) return new Response("<DeleteResult></DeleteResult>");
      return new Response("<ListBucketResult></ListBucketResult>");
    }
    this.requests.push(request);
    return await this.override(request) ?? this.#issue(request);
  }

  static error(status: number, code: string, message: string): Response {
    return new Response(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`, { status });
  }

  static stsError(status: number, code: string, message: string): Response {
    const error = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
    return new Response(`<ErrorResponse>${error}</ErrorResponse>`, { status });
  }

  #issue({ method, path, headers, form }: MockRequest): Response {
    if (path === "/latest/api/token" && method === "PUT") return new Response("session");
    if (path.startsWith("/latest/") && headers.get("x-aws-ec2-metadata-token") !== "session") {
      return new Response(null, { status: 401 });
    }
    if (path === ROLES_PATH) return new Response("archiver\n");
    const number = ++this.#issued;
    const Expiration = new Date(this.#wallMs() + 3_600_000).toISOString();
    const keys = { AccessKeyId: `key${number}`, SecretAccessKey: "hidden", Expiration };
    if (!path.startsWith("/sts")) return Response.json({ ...keys, Token: `token${number}` });
    const fields = Object.entries({ ...keys, SessionToken: `token${number}` });
    const credentials = fields.map(([name, text]) => `<${name}>${text}</${name}>`).join("");
    const result = `<${form.Action}Result><Credentials>${credentials}</Credentials></${form.Action}Result>`;
    return new Response(`<${form.Action}Response>${result}</${form.Action}Response>`);
  }
}
