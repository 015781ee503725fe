import { type Command, Option } from "commander";
import { durationMs } from "./commander.ts";
import { withHosts } from "./hosts-option.ts";

/** The options of every command that is a client of a service. */
export interface ClientValues {
  readonly timeout: number;
  readonly json?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

/** The TLS files, and the flag or variable that set each. */
export interface TlsRequest {
  readonly files: { readonly ca: string; readonly cert?: string; readonly key?: string };
  readonly origins: { readonly [name in "ca" | "cert" | "key"]: string };
}

export interface SourceValues {
  readonly data?: string;
  readonly file?: string;
  readonly lines?: boolean;
}

export type AppendSource =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "stdin" };

/**
 * Deliberately not a node's variables (QUORUMLOG_TLS_CERT): a node's certificate is not a client certificate.
 */
const tlsOptions = [
  {
    name: "ca",
    option: "tlsCa",
    env: "QUORUMLOG_CLIENT_CA",
    doc: "use TLS, and trust the CAs in this PEM file",
  },
  {
    name: "cert",
    option: "tlsCert",
    env: "QUORUMLOG_CLIENT_CERT",
    doc: "this client's certificate, as a PEM file",
  },
  { name: "key", option: "tlsKey", env: "QUORUMLOG_CLIENT_KEY", doc: "its private key, as a PEM file" },
] as const;

/** The options of a command that finds its servers through `--hosts` too. */
export function withClientOptions(command: Command): Command {
  return withCallOptions(withHosts(command));
}

export function withCallOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--timeout <time>", "give up after this long")
        .default(10_000, "10s")
        .env("QUORUMLOG_TIMEOUT")
        .argParser(durationMs),
    )
    .option("--json", "print JSON, one object per line; an error is the last line of standard error");
}

export function withTlsOptions(command: Command): Command {
  for (const { name, env, doc } of tlsOptions)
    command.addOption(new Option(`--tls-${name} <file>`, doc).env(env));
  return command;
}

/** @returns undefined for plaintext. */
export function tlsOf(values: ClientValues, command: Command): TlsRequest | undefined {
  const { tlsCa: ca, tlsCert: cert, tlsKey: key } = values;
  if (ca === undefined && cert === undefined && key === undefined) return undefined;
  if (ca === undefined)
    return command.error("error: --tls-cert and --tls-key require --tls-ca FILE (or QUORUMLOG_CLIENT_CA)");
  const origins = { ca: "", cert: "", key: "" };
  for (const { name, option, env } of tlsOptions)
    origins[name] = command.getOptionValueSource(option) === "env" ? `variable ${env}` : `flag --tls-${name}`;
  return {
    files: { ca, ...(cert === undefined ? {} : { cert }), ...(key === undefined ? {} : { key }) },
    origins,
  };
}

/** Adds the argument and options that supply data. @param noun what the service calls one item. */
export function withSourceOptions(command: Command, noun: string): Command {
  return command
    .argument("[text]", `the ${noun}, or - to read it from standard input`)
    .option("--data <text>", `the ${noun}, as an option`)
    .option("--file <path>", `the ${noun}, from a file`)
    .option("--lines", `treat each line as one ${noun}; --timeout applies to each request`);
}

export function sourceOf(argument: string | undefined, values: SourceValues, command: Command): AppendSource {
  const given: AppendSource[] = [];
  for (const [name, text] of [
    ["--data", values.data],
    ["the text", argument === "-" ? undefined : argument],
  ] as const) {
    // Node.js has replaced invalid UTF-8 with U+FFFD, so we would store different bytes than the user gave.
    if (text?.includes("\ufffd"))
      command.error(`error: ${name} contains invalid UTF-8 (or U+FFFD): pass binary data with - or --file`);
    if (text !== undefined) given.push({ kind: "text", text });
  }
  if (values.file !== undefined) given.push({ kind: "file", path: values.file });
  if (argument === "-") given.push({ kind: "stdin" });
  const [source, another] = given;
  if (source === undefined || another !== undefined)
    return command.error(
      "error: specify the text, or exactly one of --data TEXT, --file PATH and - (standard input)",
    );
  return source;
}
