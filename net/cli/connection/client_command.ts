/**
 * Support for commands that connect to a cluster. Each such command accepts node URLs and is given a client
 * for those nodes.
 */
import { LONGEST_MS } from "../../client/calls/long_call.ts";
import { listUrls } from "../../client/calls/topology.ts";
import { DEFAULTS } from "../../client/client.ts";
import { type Client, type ClientOptions, connect } from "../../client/mod.ts";
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import {
  type Arguments,
  type Command,
  type CommandContext,
  type Definition,
  type Given,
  readGiven,
} from "../command.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import type { OptionSpec } from "../../options/option_spec.ts";
import { CONFIG, TOKEN } from "../../options/shared_options.ts";
import type { TokenFile } from "../../common/token_file.ts";
import { trustingFetch } from "../../common/fetch/trusting_fetch.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { Output } from "../terminal/output.ts";
import { untilFirstResponse } from "./first_response.ts";
import { databaseArgument } from "../positional_arguments.ts";

export interface ConnectionOptions {
  readonly urls: readonly string[];
  readonly token: string | undefined;
  /** The file that `token` was read from. */
  readonly tokenFile?: TokenFile;
  /** The PEM certificate of the nodes' CA. If undefined, only public CAs are trusted. */
  readonly authority?: string | undefined;
  readonly timeoutMs: number;
  /** Whether the user chose the timeout. A default can be too long to wait for a mistyped host name. */
  readonly hasOwnTimeout?: boolean;
  /** The config file, if the URLs come from it. */
  readonly urlsFile?: string;
}

export interface ClientContext extends CommandContext {
  readonly client: Client;
  /** See `ConnectionOptions`. */
  readonly urlsFile?: string | undefined;
}

/** Returns the option that directs a suggested command to this cluster. The default URL may belong to another one. */
export function clusterOption(
  { urls, urlsFile }: Pick<ConnectionOptions, "urls"> & Pick<ClientContext, "urlsFile">,
): string {
  return urlsFile === undefined ? `--url ${urls.join()}` : `--config ${shellQuote(urlsFile)}`;
}

type TimeoutSpec = { readonly defaultMs: number } & Pick<OptionSpec, "help" | "defaultText">;

interface ClientDefinition<Args extends Arguments, Specs extends readonly OptionSpec[], Own>
  extends Omit<Definition<Args, Specs, Own>, "run"> {
  /**
   * Overrides the timeout option's default value and help text. If omitted, the timeout applies to each
   * request.
   */
  readonly timeout?: TimeoutSpec;
  run(options: Own & ConnectionOptions, context: ClientContext): Promise<number>;
}

export const REQUEST = { defaultMs: 30_000, help: "time limit for each request, including retries" };
export const UPLOAD = { defaultMs: 600_000, help: "time limit for each request, including uploads" };

const CONNECTION = [
  {
    kind: "text",
    name: "url",
    value: "URL",
    default: "http://127.0.0.1:4001",
    help: "URL of a node, or several separated by commas",
  },
  ...TOKEN,
  {
    kind: "text",
    name: "tls-ca",
    value: "FILE",
    defaultText: "public CAs",
    help: "CA certificate for verifying https:// nodes",
  },
] as const satisfies readonly OptionSpec[];

const timeoutOption = ({ defaultMs, ...texts }: TimeoutSpec) =>
  ({
    kind: "integer",
    name: "timeout-ms",
    value: "MS",
    default: defaultMs,
    min: 1,
    max: LONGEST_MS,
    ...texts,
  }) as const;

/** Like `command()`, but adds the connection options. */
export function clientCommand<
  const Args extends Arguments,
  const Specs extends readonly OptionSpec[],
  Own = Given<Args, Specs>,
>(
  { timeout = REQUEST, ...definition }: ClientDefinition<Args, Specs, Own>,
): Command<Own & ConnectionOptions> {
  const connection = [...CONNECTION, timeoutOption(timeout)] as const;
  return {
    ...definition,
    options: [...definition.options, ...databaseOption(definition), ...connection, CONFIG],
    read: (reader) => {
      const { url, timeoutMs } = reader.valuesOf(connection);
      const [urls, tokens, authority] = [readUrls(url), reader.tokens(), readCaCertificate(reader)];
      const file = reader.source("url") === "file" && { urlsFile: reader.required("config") };
      return { ...readGiven(definition, reader), urls, ...tokens, authority, timeoutMs, ...file };
    },
    run: (given, context) => {
      const options = { ...given, hasOwnTimeout: given.timeoutMs !== timeout.defaultMs };
      const client = openClient(options, context.output);
      return definition.run(options, { ...context, client, urlsFile: options.urlsFile });
    },
  };
}

/**
 * Returns a `--database` option that is equivalent to the command's database argument. Returns an empty list
 * if the command has no such argument or already defines the option.
 */
function databaseOption({ args, options }: Pick<Command, "args" | "options">): OptionSpec[] {
  const argument = databaseArgument(args)?.slice(1, -1);
  if (argument === undefined || options.some(({ name }) => name === "database")) return [];
  return [{ kind: "text", name: "database", value: "NAME", help: `same as the ${argument} argument` }];
}

/** Splits a list of URLs. Throws UsageError. */
export function readUrls(text: string): string[] {
  const urls = listUrls(text);
  if (urls.length === 0) throw new UsageError("Cannot connect: the URL is empty");
  return urls;
}

function readCaCertificate(reader: OptionReader): string | undefined {
  const text = reader.fileText("tls-ca");
  if (text === undefined || text.includes("-----BEGIN CERTIFICATE-----")) return text;
  throw new UsageError(
    `Cannot use ${reader.required("tls-ca")} for ${reader.origin("tls-ca")}: it contains no PEM certificate`,
  );
}

type Tries = Pick<ClientOptions, "fetch" | "attemptsMax" | "discover"> & { readonly waitsForStart?: boolean };

/** Creates a client that prints a notice to `output` if no node responds promptly. */
export function openClient(
  { urls, token, authority, timeoutMs, hasOwnTimeout }: Omit<ConnectionOptions, "token"> & {
    token: ClientOptions["token"];
  },
  output: Pick<Output, "stderr">,
  { fetch = outgoingFetch, waitsForStart = false, ...tries }: Tries = {},
): Client {
  const trusted = authority === undefined ? fetch : trustingFetch(authority);
  const client: Client = connect(urls, {
    ...hasOwnTimeout || waitsForStart ? {} : { attemptsMax: DEFAULTS.attemptsMax },
    ...tries,
    // Print no notice for a client that is limited to one attempt. Such a client only checks whether a node
    // is reachable.
    fetch: tries.attemptsMax === 1
      ? trusted
      : untilFirstResponse(trusted, () => client.nodes.urls, { timeoutMs, waitsForStart }, output),
    timeoutMs,
    ...(token === undefined ? {} : { token }),
  });
  return client;
}
