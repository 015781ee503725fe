import * as fs from "node:fs";
import * as path from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { nodeId } from "../../core/base/brand.ts";
import { LogError } from "../../core/base/errors.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { directoryError } from "../../prod/all-in-one/host-directory.ts";
import { nodeIdOf, tlsFilesOf } from "../../prod/all-in-one/host-plan.ts";
import { makeDirectories, replaceFileSync } from "../../prod/platform/ports/directory.ts";
import { isHost, joinAddress, splitAddress } from "../../prod/platform/process/address.ts";
import { defaultPeers } from "../../prod/platform/process/defaults.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { type Host, hostsText, hostsVariable } from "../../prod/platform/process/hosts.ts";
import { checkedPeers, parsePeers, peerListAllowed } from "../../prod/platform/process/peer-list.ts";
import { exportCommand } from "../../prod/platform/process/platform.ts";
import {
  type ClientCredential,
  type Credential,
  clientNameFault,
  makeCredentials,
} from "../../prod/platform/tls/credentials.ts";
import { type LoginFiles, makeLoginFiles } from "../../prod/platform/tls/login-files.ts";
import { type Action, actions } from "../../prod/platform/tls/tls-identity.ts";
import { runCommander } from "../command/commander.ts";
import { errorJson } from "../command/error-json.ts";
import { hostList } from "../command/hosts-option.ts";
import { table } from "../log/log-output.ts";

const streamUser = "quorumlog";
const daysMax = 3_650;
const reader: ClientCredential = { name: "reader", role: "read" };
const defaultClients: readonly ClientCredential[] = [
  reader,
  { name: "writer", role: "append" },
  { name: "admin", role: "admin" },
];

const closing = `
Creates a CA (ca.pem, ca-key.pem), and a certificate and key for each node (n0.pem, n0-key.pem) and each client
(client-reader.pem, ...). Existing files are kept, so run the same command with another --client to add one. If an existing
certificate does not match the request (another role or host), nothing is created and the exit code is 78. --renew replaces
certificates, using the same CA. Anyone with ca-key.pem can issue certificates: store it elsewhere.

Each role includes those before it: read, append, admin (transfers leadership, makes nodes read-only).

Exit codes: 0 done, 64 usage, 70 full disk or internal error, 74 the output cannot be written, 78 the directory
cannot be used, or its contents do not match the request.`;

interface Values {
  readonly out: string;
  readonly peers: string;
  readonly client?: readonly ClientCredential[];
  readonly host?: readonly string[];
  readonly hosts?: readonly Host[];
  readonly streamCluster?: readonly string[];
  readonly login?: string;
  readonly days: number;
  readonly renew?: boolean;
  readonly json?: boolean;
}

export function certsProgram(): Command {
  return new Command("quorumlog certs")
    .description("Create the keys and certificates for a cluster and its clients.")
    .requiredOption("--out <directory>", "the output directory")
    .addOption(
      new Option("--peers <list>", "the nodes and their addresses")
        .default(defaultPeers)
        .env("QUORUMLOG_PEERS")
        .argParser(peersOf),
    )
    .addOption(
      new Option(
        "--hosts <list>",
        'instead of --peers: the machines of "quorumlog serve all", with a directory for each',
      )
        .argParser(hostList)
        .conflicts("streamCluster"),
    )
    .option(
      "--stream-cluster <hosts>",
      "instead of --peers: a metadata server, a bookie and a write proxy on each host, and a login",
      hostsOf,
    )
    .option("--login <user>", "a SASL user for the metadata servers (users.jaas, login.jaas)", userOf)
    .option("--client <name=role>", "a client (repeatable); default reader, writer, admin", clientOf)
    .option("--host <name>", "an additional host name or address for every node (repeatable)", hostOf)
    .option("--days <n>", "how long the certificates are valid", daysOf, 825)
    .option("--renew", "replace existing certificates, using the same CA")
    .option("--json", "one JSON object on one line")
    .addHelpText("after", closing);
}

/** `quorumlog certs`. @returns the exit code. */
export async function certsCommand(args: readonly string[]): Promise<number> {
  const program = certsProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const {
    out,
    client,
    host,
    days,
    hosts,
    streamCluster,
    renew = false,
    json = false,
    ...values
  } = program.opts<Values>();
  const user = values.login ?? ((streamCluster ?? hosts) && streamUser);
  if ((streamCluster ?? hosts) !== undefined && program.getOptionValueSource("peers") === "cli") {
    process.stderr.write(
      `quorumlog certs: specify --peers or ${hosts ? "--hosts" : "--stream-cluster"}, not both\n`,
    );
    return exitCodes.usage;
  }
  try {
    const chosen = client ?? defaultClients;
    // The console of each host needs the reader.
    const lacksReader = hosts !== undefined && chosen.every(({ name }) => name !== reader.name);
    const clients = lacksReader ? [reader, ...chosen] : chosen;
    const made = makeCredentials({
      directory: out,
      peers: hosts
        ? hostNodes(hosts)
        : streamCluster === undefined
          ? checkedPeers(values.peers)
          : streamNodes(streamCluster),
      clients,
      hosts: host ?? [],
      days,
      renew,
    });
    const login = user === undefined ? undefined : makeLoginFiles(out, user);
    const directories = hosts && copyForHosts(out, hosts);
    if (json) process.stdout.write(`${JSON.stringify({ credentials: made, login, directories })}\n`);
    else if (hosts && login) process.stdout.write(hostsReport(made, login, hosts, out));
    else process.stdout.write(login === undefined ? report(made, values.peers) : streamReport(made, login));
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    const text = `quorumlog certs: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`;
    process.stderr.write(json ? text + errorJson(error) : text);
    return exitCodeOf(error);
  }
}

/** Certificates name hosts, not ports. A metadata server's must have its id, `zk1` for `server.1`. */
function streamNodes(hosts: readonly string[]): readonly PeerAddress[] {
  return ["zk", "bookie", "proxy"].flatMap((kind) =>
    hosts.map((host, at) => ({ node: nodeId(`${kind}${at + 1}`), address: joinAddress(host, 1) })),
  );
}

function hostNodes(hosts: readonly Host[]): readonly PeerAddress[] {
  return (["log", "metadata"] as const).flatMap((role) =>
    hosts.map(({ name }, at) => ({ node: nodeId(nodeIdOf(role, at)), address: joinAddress(name, 1) })),
  );
}

/** Gives each host a directory with only the files that it needs. @returns the directories. */
function copyForHosts(out: string, hosts: readonly Host[]): readonly string[] {
  try {
    return hosts.map(({ name }, at) => {
      const directory = path.join(out, name.replaceAll(":", "-"));
      makeDirectories(directory);
      for (const file of tlsFilesOf(at))
        replaceFileSync(path.join(directory, file), fs.readFileSync(path.join(out, file)), 0o600);
      return directory;
    });
  } catch (error) {
    throw directoryError(out, error, "--out");
  }
}

function hostsReport(
  made: readonly Credential[],
  login: LoginFiles,
  hosts: readonly Host[],
  out: string,
): string {
  return `${fileTable(made)}

Copy ${path.join(out, "HOST")} to each host, and run there:
  quorumlog serve all --data DIRECTORY --hosts ${hostsText(hosts)} --tls THE_COPY
For commands:
  ${exportCommand(hostsVariable, hostsText(hosts))}
${exportLines(made, login)}
`;
}

function fileTable(made: readonly Credential[]): string {
  const rows = made.map((one) => [one.name, one.role, one.certificate, one.key, one.made ? "made" : "kept"]);
  return table(["name", "role", "certificate", "key", ""], rows);
}

function exportLines(made: readonly Credential[], login: LoginFiles): string {
  const ca = made[0]?.certificate;
  const client = made.findLast(({ role }) => role !== "node");
  const absolute = (file = ""): string => path.resolve(file);
  const variables = Object.entries({
    CLIENT_CA: absolute(ca),
    CLIENT_CERT: absolute(client?.certificate),
    CLIENT_KEY: absolute(client?.key),
    CLIENT_LOGIN: absolute(login.client),
    ZK_ENABLE_SECURITY: "true",
  });
  return variables.map(([name, value]) => `  ${exportCommand(`QUORUMLOG_${name}`, value)}`).join("\n");
}

function streamReport(made: readonly Credential[], login: LoginFiles): string {
  const ca = made[0]?.certificate;
  return `${fileTable(made)}

In each server's configuration, with its own certificate and key from the table:
  tlsCa=${ca}
  tlsCert=...
  tlsKey=...
For a metadata server, add:
  secureClientPort=2281
  java.security.auth.login.config=${login.server}
For a bookie or a write proxy, add:
  zkLoginFile=${login.client}
  zkEnableSecurity=true
For commands:
${exportLines(made, login)}
`;
}

function report(made: readonly Credential[], peers: string): string {
  const [ca] = made;
  const node = made.find(({ role }) => role === "node");
  const client = made.find(({ role }) => role !== "node" && role !== "authority");
  const lines = [fileTable(made)];
  if (node !== undefined)
    lines.push(
      `\nIn the configuration of ${node.name}:\n  tlsCa=${ca?.certificate}\n  tlsCert=${node.certificate}\n  tlsKey=${node.key}`,
    );
  const where = peers === defaultPeers ? "" : ` --peers "${peers}"`;
  if (client !== undefined)
    lines.push(
      `For a client of these nodes, if they are log nodes:\n  quorumlog log status${where} --tls-ca ${ca?.certificate} --tls-cert ${client.certificate} --tls-key ${client.key}`,
    );
  return `${lines.join("\n")}\n`;
}

function peersOf(text: string): string {
  const peers = parsePeers(text);
  if (peers === undefined) throw new InvalidArgumentError(`Allowed: ${peerListAllowed}.`);
  const twice = peers.find(({ node }, at) => peers.findIndex((one) => one.node === node) < at);
  if (twice !== undefined) throw new InvalidArgumentError(`${twice.node} is given twice.`);
  for (const { address } of peers) checkHost(splitAddress(address).host);
  return text;
}

function clientOf(text: string, before: readonly ClientCredential[] = []): readonly ClientCredential[] {
  const [, name = "", role = ""] = /^([A-Za-z0-9][A-Za-z0-9._-]{0,62})=(\w+)$/.exec(text) ?? [];
  if (name === "" || !actions.includes(role as Action))
    throw new InvalidArgumentError(
      `Allowed: a name of letters, digits, '.', '_' or '-', '=', and one of ${actions.join(", ")}.`,
    );
  if (before.some((one) => one.name === name)) throw new InvalidArgumentError(`${name} is given twice.`);
  const fault = clientNameFault(name);
  if (fault !== undefined) throw new InvalidArgumentError(`${fault}.`);
  return [...before, { name, role: role as Action }];
}

function hostOf(text: string, before: readonly string[] = []): readonly string[] {
  checkHost(text);
  return [...before, text];
}

function hostsOf(text: string): readonly string[] {
  const hosts = text
    .split(/[,;]/)
    .map((host) => host.trim().replace(/^\[|\]$/g, ""))
    .filter((host) => host !== "");
  if (hosts.length === 0)
    throw new InvalidArgumentError("Allowed: host names or addresses, separated by commas.");
  for (const host of hosts) checkHost(host);
  return hosts;
}

function userOf(text: string): string {
  if (/^[A-Za-z0-9][\w.-]{0,62}$/.test(text)) return text;
  throw new InvalidArgumentError("Allowed: a name of letters, digits, '.', '_' or '-'.");
}

function checkHost(host: string): void {
  if (!isHost(host)) throw new InvalidArgumentError(`${host} is neither a host name nor an address.`);
}

function daysOf(text: string): number {
  const days = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (days >= 1 && days <= daysMax) return days;
  throw new InvalidArgumentError(`Allowed: a whole number from 1 to ${daysMax}.`);
}
