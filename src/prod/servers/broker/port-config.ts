import * as os from "node:os";
import * as path from "node:path";
import { isLoopback } from "../../platform/process/address.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import { readApacheConfig } from "../../runtime/config/apache-config.ts";
import { checkDurability, whyTemporary } from "../../runtime/config/durability.ts";
import type { Environment } from "../../runtime/config/environment.ts";
import { checkClientAuth } from "../../runtime/config/exposure.ts";
import { rocketmqNameServerKeys, rocketmqProxyKeys } from "../../runtime/config/keys/rocketmq-keys.ts";
import type { ReaderOf } from "../../runtime/config/reader.ts";
import {
  apachePath,
  hostName,
  type Rule,
  serverList,
  type ValuesOf,
  wholeNumber,
} from "../../runtime/config/rules.ts";
import {
  holdRules,
  httpRules,
  logRules,
  type ServiceSettings,
  serviceSettingsOf,
} from "../../runtime/config/service-keys.ts";
import { refuseForeignStorageKeys } from "../../runtime/config/storage-keys.ts";
import { readServerTls, tlsRules } from "../../runtime/config/tls-settings.ts";
import { type AclSettings, aclRules, readAclSettings } from "./access/acl-settings.ts";
import { messagingRules } from "./messaging-config.ts";

/** Where a name server or a gRPC proxy listens. */
export interface PortSettings extends ServiceSettings {
  readonly host: string;
  readonly port: number;
  readonly tls: ServerTls | undefined;
  readonly warnings: readonly string[];
}

export interface NameServerSettings extends PortSettings {
  /** The absolute path of the file for key-value pairs. Undefined if there is no durable default. */
  readonly valuesFile?: string | undefined;
}

export interface GrpcProxySettings extends PortSettings {
  readonly nameServers: readonly string[];
  /** `maxMessageSize`. */
  readonly bodyBytesMax?: number;
  readonly acl?: AclSettings | undefined;
}

export const nameServersRule: Rule<string> = serverList("127.0.0.1:9876", 9_876, ";");

const portRules = {
  bindAddress: hostName("127.0.0.1"),
  ...tlsRules,
  ...logRules,
  ...holdRules,
  ...httpRules,
};
const nameServerRules = {
  listenPort: wholeNumber(1, 65_535, 9_876),
  kvConfigPath: apachePath("a file"),
  ...portRules,
};
const grpcProxyRules = {
  grpcServerPort: wholeNumber(1, 65_535, 8_081),
  listenPort: wholeNumber(1, 65_535, 8_081),
  namesrvAddr: nameServersRule,
  maxMessageSize: messagingRules.maxMessageSize,
  ...aclRules,
  enableACL: aclRules.aclEnable,
  ...portRules,
};

/** The keys that a name server honours, and those of the gRPC proxy. */
export const nameServerKeys: readonly string[] = Object.keys(nameServerRules);
export const grpcProxyKeys: readonly string[] = Object.keys(grpcProxyRules);

/** As in RocketMQ, the variable `NAMESRV_ADDR` applies if the file has no `namesrvAddr`. */
export function nameServersOf(
  config: ReaderOf<{ namesrvAddr: string }>,
  environment: Environment,
): readonly string[] {
  const variable = environment["NAMESRV_ADDR"]?.trim() ?? "";
  if (config.has("namesrvAddr") || variable === "") return config.get("namesrvAddr").split(";");
  const list = nameServersRule.parse(variable);
  if (list === undefined)
    config.problem(`NAMESRV_ADDR is ${JSON.stringify(variable)}; allowed: ${nameServersRule.allowed}`);
  return list?.split(";") ?? [];
}

function listening(config: ReaderOf<ValuesOf<typeof portRules>>): Omit<PortSettings, "port"> {
  const host = config.get("bindAddress");
  // These servers do not advertise their host, so they may listen on all addresses, which no certificate names.
  const owner = { node: undefined, host: ["0.0.0.0", "::"].includes(host) ? undefined : host, dials: true };
  const tls = readServerTls(config, { listeners: [{ key: "bindAddress", host }], owners: [owner] });
  return { ...serviceSettingsOf(config), host, tls, warnings: config.warnings };
}

/** @param givenPort overrides the file. @throws LogError bad-configuration, with one line per problem. */
export function loadNameServerSettings(
  file: string | undefined,
  environment: Environment = process.env,
  givenPort?: number,
): NameServerSettings {
  const config = readApacheConfig(file, nameServerRules, rocketmqNameServerKeys, environment);
  const settings = {
    ...listening(config),
    port: config.get("listenPort"),
    ...(givenPort && { port: givenPort }),
  };
  const named = config.get("kvConfigPath");
  if (named !== "" && !isUsableFile(path.resolve(named)))
    config.wrong(
      "kvConfigPath",
      "a file in a directory other than the root, without backslashes in their names",
    );
  else if (named !== "") checkDurability(config, { kvConfigPath: [named] }, [settings.host]);
  refuseForeignStorageKeys(config, "a name server");
  config.check();
  return { ...settings, valuesFile: named === "" ? defaultValuesFile(settings) : path.resolve(named) };
}

/** Its directory holds a lock during each write. */
function isUsableFile(file: string): boolean {
  return [path.dirname(file), file].every((one) => /^[^\\]+$/.test(path.basename(one)));
}

/** Few name servers store values, so one without a durable home directory still starts. */
function defaultValuesFile({ host, port }: PortSettings): string | undefined {
  try {
    const file = path.resolve(os.homedir(), "quorumlog", `name-server-${port}`, "kvConfig.json");
    return isLoopback(host) || whyTemporary(file) === undefined ? file : undefined;
  } catch {
    // A container's user may have no home directory.
    return undefined;
  }
}

/** @param file properties, or RocketMQ's `rmq-proxy.json`. @throws LogError bad-configuration. */
export function loadGrpcProxySettings(
  file: string | undefined,
  environment: Environment = process.env,
): GrpcProxySettings {
  const config = readApacheConfig(file, grpcProxyRules, rocketmqProxyKeys, environment);
  const port = config.get(config.either("listenPort", "grpcServerPort"));
  const acl = readAclSettings(config, config.get("aclEnable") || config.get("enableACL"), file, environment);
  const settings = {
    ...listening(config),
    port,
    acl,
    bodyBytesMax: config.get("maxMessageSize"),
    nameServers: nameServersOf(config, environment),
  };
  if (acl === undefined) checkClientAuth(config, { key: "bindAddress", host: settings.host }, settings.tls);
  refuseForeignStorageKeys(config, "a gRPC proxy");
  config.check();
  return settings;
}
