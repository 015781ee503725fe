import { nodeId } from "../../../core/base/brand.ts";
import type { ServerLine } from "../../../core/metadata/ensemble-config.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import { membersMax } from "../../../core/raft/members.ts";
import { isHost, joinAddress } from "../../platform/process/address.ts";
import { whyUnreadable } from "../../platform/process/read-file.ts";
import { readApacheFile } from "../../runtime/config/apache-file.ts";
import type { ConfigFile } from "../../runtime/config/config-file.ts";
import { familyOf } from "../../runtime/config/key-table.ts";
import { type ReaderOf, type Setting, shown } from "../../runtime/config/reader.ts";
import { anyText, apachePath, oneOf, type RulesOf, trueOrFalse } from "../../runtime/config/rules.ts";

/** A `server.N` line. */
export interface ZookeeperServer extends PeerAddress {
  readonly id: number;
  readonly host: string;
  /** Only reported: servers communicate on the first port. 0 if the line has none. */
  readonly electionPort: number;
  readonly isObserver: boolean;
  /** The client address, which follows the `;` in its line. */
  readonly client?: { readonly host: string | undefined; readonly port: number } | undefined;
}

export interface ServerValues {
  readonly "server.N": string;
  readonly dynamicConfigFile: string;
  readonly peerType: "participant" | "observer";
  readonly standaloneEnabled: boolean;
}

export const serverRules: RulesOf<ServerValues> = {
  "server.N": anyText(),
  dynamicConfigFile: apachePath("a file with server.N lines"),
  peerType: oneOf(["participant", "observer"], "participant"),
  standaloneEnabled: trueOrFalse(true),
};

type Config = ReaderOf<ServerValues>;

export const participantsMax = 7;
/** A file that is not a dynamic configuration has many other keys; a few are enough to identify it. */
const foreignKeysMax = 5;
const hostPattern = String.raw`(\[[^\]]+\]|[^:;[\]]+)`;
const serverValue = new RegExp(
  `^${hostPattern}:(\\d{1,5})(?::(\\d{1,5}))?(?::(participant|observer))?(?:;\\s*(?:(?:${hostPattern}:)?(\\d{1,5}))?)?$`,
  "i",
);
const isPort = (port: number): boolean => port >= 1 && port <= 65_535;
const unbracketed = (host: string): string => host.replace(/^\[|\]$/g, "");

/** The servers of the configuration file or of its dynamic file, in id order; none for a standalone server. */
export function readServers(config: Config): readonly ZookeeperServer[] {
  if (config.has("dynamicConfigFile")) takeDynamicFile(config);
  const servers: ZookeeperServer[] = [];
  const lines = config.numbered("server.N");
  for (const line of lines) {
    const server = serverOf(line);
    const format = "server.N=host:port:port, then :observer and ;clientPort if needed, with N from 0 to 255";
    if (server === undefined) config.wrong(line.key, format);
    else if (servers.some(({ id }) => id === server.id))
      config.wrong(line.key, `one line for server ${server.id}`);
    else servers.push(server);
  }
  if (servers.length === lines.length && lines.length > 0) checkSize(config, servers);
  if (!config.get("standaloneEnabled") && lines.length === 0 && !config.has("dynamicConfigFile"))
    config.refuse(
      "standaloneEnabled",
      "Without server.N lines this server would run alone. Add one for each member, or remove this line.",
    );
  return servers.sort((a, b) => a.id - b.id);
}

function serverOf({ key, value }: Setting): ZookeeperServer | undefined {
  const id = Number(key.slice("server.".length));
  const [, written = "", port, electionPort = "0", role, clientHost, clientPort] =
    serverValue.exec(value) ?? [];
  const host = unbracketed(written);
  const client =
    clientPort === undefined
      ? undefined
      : { host: clientHost && unbracketed(clientHost), port: Number(clientPort) };
  const hasPorts = isPort(Number(port)) && Number(electionPort) <= 65_535 && isPort(client?.port ?? 1);
  if (id > 255 || !isHost(host) || !isHost(client?.host ?? host) || !hasPorts) return undefined;
  const isObserver = role?.toLowerCase() === "observer";
  const address = joinAddress(host, Number(port));
  return {
    id,
    host,
    client,
    electionPort: Number(electionPort),
    isObserver,
    node: nodeId(`zk${id}`),
    address,
  };
}

function checkSize(config: Config, servers: readonly ZookeeperServer[]): void {
  const count = servers.filter(({ isObserver }) => !isObserver).length;
  if (count < 1 || count > participantsMax)
    config.problem(
      `there are ${count} participants; allowed: 1 to ${participantsMax}. Further servers can be observers.`,
    );
  else if (servers.length > membersMax)
    config.problem(`there are ${servers.length} server.N lines; allowed: at most ${membersMax}`);
  else if (count % 2 === 0)
    config.warn(`${count} participants tolerate no more failures than ${count - 1}: an odd number is better`);
}

/** The file is only read. After a change of members, the log defines them. */
function takeDynamicFile(config: Config): void {
  const file = config.valid("dynamicConfigFile");
  if (file === undefined) return;
  const refuse = (advice: string): void => config.refuse("dynamicConfigFile", advice);
  const [line] = config.numbered("server.N");
  if (line !== undefined)
    return refuse(`${line.origin} lists a server too. Keep the server.N lines in one file.`);
  const isKnown = (key: string): boolean =>
    (familyOf(key) === "server.N" && key !== "server.N") || key === "version";
  let contents: ConfigFile;
  try {
    contents = readApacheFile(file, isKnown, false);
  } catch (error) {
    return refuse(`Cannot read it: ${whyUnreadable(error as NodeJS.ErrnoException)}.`);
  }
  for (const one of contents.settings)
    if (isKnown(one.key) && one.key !== "version") config.set({ ...one, origin: `${file}:${one.line}` });
  for (const one of contents.settings.filter(({ key }) => !isKnown(key)).slice(0, foreignKeysMax)) {
    const advice = /^(group|weight)\./.test(one.key)
      ? "Weights and groups are not implemented: a quorum is always a majority of the participants."
      : "A dynamic configuration file holds only server.N lines and a version.";
    config.problem(`${shown(one.key)} (${file}:${one.line}) is not supported. ${advice}`);
  }
  // A line that was meant to list a member must not be skipped.
  for (const one of contents.stray.slice(0, foreignKeysMax))
    config.problem(`${file}:${one.line} is not a server.N line: ${shown(one.text)}`);
  if (config.numbered("server.N").length === 0)
    refuse("It has no server.N lines, so this server would run alone.");
}

/** As in ZooKeeper, the server's own line decides. */
export function checkPeerType(config: Config, own: ZookeeperServer | undefined): void {
  const role = own?.isObserver === true ? "observer" : "participant";
  if (config.get("peerType") === role || !config.has("peerType")) return;
  if (own === undefined)
    config.refuse("peerType", "An observer needs server.N lines for itself and the participants.");
  else config.warn(`${config.named("peerType")} and is ignored: the line server.${own.id} says ${role}`);
}

/** As ZooKeeper shows it: a client port without a host is open on all addresses. */
export function lineOf({
  electionPort,
  client,
}: Pick<ZookeeperServer, "electionPort" | "client">): ServerLine {
  return { electionPort, clientAddress: client && joinAddress(client.host ?? "0.0.0.0", client.port) };
}
