import * as path from "node:path";
import { Command, Option } from "commander";
import { LogError } from "../../core/base/errors.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { whyUnreadable } from "../../prod/platform/process/read-file.ts";
import { type Role, roles } from "../../prod/platform/process/roles.ts";
import { readApacheFile } from "../../prod/runtime/config/apache-file.ts";
import { bookieKeys, loadBookieSettings } from "../../prod/servers/bookie/bookie-config.ts";
import { brokerSettingKeys, loadBrokerSettings } from "../../prod/servers/broker/broker-config.ts";
import {
  grpcProxyKeys,
  loadGrpcProxySettings,
  loadNameServerSettings,
  nameServerKeys,
} from "../../prod/servers/broker/port-config.ts";
import { loadConfig } from "../../prod/servers/log/config.ts";
import { configKeys } from "../../prod/servers/log/config-keys.ts";
import { loadZookeeperConfig, metadataKeys } from "../../prod/servers/metadata/zookeeper-config.ts";
import { loadProxySettings, proxyKeys } from "../../prod/servers/write-proxy/proxy-config.ts";
import { type Finish, runActions } from "../command/commander.ts";

interface Reader {
  /** The keys that the server honours. */
  readonly keys: readonly string[];
  /** The server's own loader. @throws LogError */
  readonly load: (file: string) => { readonly warnings: readonly string[] };
}

const readers: { readonly [role in Role]: Reader } = {
  log: {
    keys: configKeys.map(({ key }) => key),
    load: (file) => loadConfig({ file, environment: process.env, flags: {} }),
  },
  metadata: { keys: metadataKeys, load: loadZookeeperConfig },
  bookie: { keys: bookieKeys, load: loadBookieSettings },
  "write-proxy": { keys: proxyKeys, load: loadProxySettings },
  broker: { keys: brokerSettingKeys, load: loadBrokerSettings },
  "name-server": { keys: nameServerKeys, load: loadNameServerSettings },
  "broker-proxy": { keys: grpcProxyKeys, load: loadGrpcProxySettings },
};

/** Keys that only the JSON file of RocketMQ's proxy has, although our proxy ignores them. */
const proxyMarkers: readonly string[] = ["rocketMQClusterName", "proxyMode"];

/**
 * The roles that honour the most of these keys. Of those, a role is dropped if another honours only a subset
 * of its keys: a broker also honours `listenPort`, but a file with nothing else is a name server's.
 */
export function likelyRoles(keys: readonly string[]): readonly Role[] {
  if (keys.some((key) => proxyMarkers.includes(key))) return ["broker-proxy"];
  const given = new Set(keys.map((key) => key.replace(/^server\.\d+$/, "server.N")));
  const score = (role: Role): number => readers[role].keys.filter((key) => given.has(key)).length;
  const top = Math.max(...roles.map(score));
  const best = roles.filter((role) => score(role) === top);
  // A broker needs a name, and without one these shared keys describe a log node.
  if (best.length === 2 && best.includes("log") && best.includes("broker")) return ["log"];
  // Few name servers set the one key that no other role has.
  const covers = (role: Role, other: Role): boolean =>
    role !== other &&
    readers[other].keys.every((key) => key === "kvConfigPath" || readers[role].keys.includes(key));
  return best.filter((role) => !best.some((other) => covers(role, other)));
}

export interface CheckResult {
  readonly file: string;
  /** Null if it was neither given nor detected. */
  readonly role: Role | null;
  readonly valid: boolean;
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
}

/** Reads a file as its server would. It starts nothing and creates nothing. */
export function checkConfig(file: string, given: Role | undefined): CheckResult {
  const invalid = (role: Role | null, errors: readonly string[]): CheckResult => ({
    file,
    role,
    valid: false,
    errors,
    warnings: [],
  });
  let candidates: readonly Role[] = given === undefined ? [] : [given];
  try {
    const isKnown = (key: string): boolean => roles.some((role) => readers[role].keys.includes(key));
    if (given === undefined)
      candidates = likelyRoles(readApacheFile(file, isKnown, true).settings.map(({ key }) => key));
  } catch (error) {
    return invalid(null, [`${file} cannot be read: ${whyUnreadable(error as NodeJS.ErrnoException)}`]);
  }
  // The systemd unit names each file after its role.
  const named = candidates.filter((candidate) => path.basename(file) === `${candidate}.conf`);
  const [role, another] = named.length > 0 ? named : candidates;
  if (role === undefined || another !== undefined)
    return invalid(null, [
      `its keys do not identify the server; choose one with --role: ${roles.join(", ")}`,
    ]);
  try {
    return { file, role, valid: true, errors: [], warnings: readers[role].load(file).warnings };
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    return invalid(role, error.message.split("\n"));
  }
}

function report({ file, role, valid, errors, warnings }: CheckResult): string {
  const lines = [
    ...warnings.map((text) => `warning: ${text}`),
    ...errors.map((text) => `error: ${text}`),
    `${file}: ${valid ? "valid" : "not valid"}${role === null ? "" : ` for the role ${role}`}`,
  ];
  return lines.map(escapeControls).join("\n");
}

/** `quorumlog config`. @returns the exit code. */
export function configCommand(args: readonly string[]): Promise<number> {
  return runActions(configProgram, args);
}

export function configProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog config").description("Work with configuration files.");
  program
    .command("check")
    .description("Read a file as its server would, with this environment, and print warnings and errors.")
    .argument("<file>", "the configuration file")
    .addOption(new Option("--role <role>", "the server (default: detected from the keys)").choices(roles))
    .option("--json", "print one JSON object")
    .addHelpText("after", "\nExit codes: 0 valid (warnings are allowed), 64 usage, 78 invalid.")
    .action((file: string, { role, json }: { role?: Role; json?: boolean }) => {
      const result = checkConfig(file, role);
      process.stdout.write(`${json === true ? JSON.stringify(result) : report(result)}\n`);
      finish(result.valid ? exitCodes.ok : exitCodes.configuration);
    });
  return program;
}
