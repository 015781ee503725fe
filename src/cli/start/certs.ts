import { Command, InvalidArgumentError, Option } from "commander";
import { LogError } from "../../core/base/errors.ts";
import { isHost, splitAddress } from "../../prod/base/address.ts";
import { defaultPeers } from "../../prod/base/defaults.ts";
import { exitCodeOf, exitCodes } from "../../prod/base/exit-codes.ts";
import { checkedPeers, parsePeers, peerListAllowed } from "../../prod/base/peer-list.ts";
import type { ClientCredential, Credential } from "../../prod/tls/credentials.ts";
import { clientNameFault, makeCredentials } from "../../prod/tls/credentials.ts";
import type { Action } from "../../prod/tls/tls-identity.ts";
import { actions } from "../../prod/tls/tls-identity.ts";
import { runCommander } from "../command/commander.ts";
import { errorJson } from "../command/error-json.ts";
import { table } from "../log/log-output.ts";

const daysMax = 3_650;
const defaultClients: readonly ClientCredential[] = [
  { name: "reader", role: "read" },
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
  const { out, peers, client, host, days, renew = false, json = false } = program.opts<Values>();
  try {
    const clients = client ?? defaultClients;
    const made = makeCredentials({
      directory: out,
      peers: checkedPeers(peers),
      clients,
      hosts: host ?? [],
      days,
      renew,
    });
    process.stdout.write(json ? `${JSON.stringify({ credentials: made })}\n` : report(made, peers));
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    const text = `quorumlog certs: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`;
    process.stderr.write(json ? text + errorJson(error) : text);
    return exitCodeOf(error);
  }
}

function report(made: readonly Credential[], peers: string): string {
  const rows = made.map((one) => [one.name, one.role, one.certificate, one.key, one.made ? "made" : "kept"]);
  const [ca] = made;
  const node = made.find(({ role }) => role === "node");
  const client = made.find(({ role }) => role !== "node" && role !== "authority");
  const lines = [table(["name", "role", "certificate", "key", ""], rows)];
  if (node !== undefined)
    lines.push(
      `\nIn the configuration of ${node.name}:\n  tlsCa=${ca?.certificate}\n  tlsCert=${node.certificate}\n  tlsKey=${node.key}`,
    );
  const where = peers === defaultPeers ? "" : ` --peers "${peers}"`;
  if (client !== undefined)
    lines.push(
      `For a client:\n  quorumlog log status${where} --tls-ca ${ca?.certificate} --tls-cert ${client.certificate} --tls-key ${client.key}`,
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

function checkHost(host: string): void {
  if (!isHost(host)) throw new InvalidArgumentError(`${host} is neither a host name nor an address.`);
}

function daysOf(text: string): number {
  const days = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (days >= 1 && days <= daysMax) return days;
  throw new InvalidArgumentError(`Allowed: a whole number from 1 to ${daysMax}.`);
}
