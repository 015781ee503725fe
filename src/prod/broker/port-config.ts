import { ApacheConfig } from "../config/apache-config.ts";
import type { Rule } from "../config/apache-rules.ts";
import { hostName, serverList, wholeNumber } from "../config/apache-rules.ts";
import { readServerTls, tlsRules } from "../config/apache-tls.ts";
import type { Environment } from "../config/environment.ts";
import { rocketmqNameServerKeys, rocketmqProxyKeys } from "../config/keys/rocketmq-keys.ts";
import type { ServiceSettings } from "../config/service-keys.ts";
import { httpRules, logRules, serviceSettingsOf } from "../config/service-keys.ts";
import type { ServerTls } from "../log/config.ts";

/** Where a name server or a gRPC proxy listens. */
export interface PortSettings extends ServiceSettings {
  readonly host: string;
  readonly port: number;
  readonly tls: ServerTls | undefined;
  readonly warnings: readonly string[];
}

export interface GrpcProxySettings extends PortSettings {
  readonly nameServers: readonly string[];
}

export const nameServersRule: Rule = serverList("127.0.0.1:9876", 9_876, ";");

const portRules = { bindAddress: hostName("127.0.0.1"), ...tlsRules, ...logRules, ...httpRules };
const nameServerRules = { listenPort: wholeNumber(1, 65_535, 9_876), ...portRules };
const grpcProxyRules = {
  grpcServerPort: wholeNumber(1, 65_535, 8_081),
  listenPort: wholeNumber(1, 65_535, 8_081),
  namesrvAddr: nameServersRule,
  ...portRules,
};

/** The keys that a name server honours, and those of the gRPC proxy. */
export const nameServerKeys: readonly string[] = Object.keys(nameServerRules);
export const grpcProxyKeys: readonly string[] = Object.keys(grpcProxyRules);

type Reader<Key extends string> = Pick<ApacheConfig<Key>, "file" | "has" | "value" | "problems" | "warnings">;

/** As in RocketMQ, the variable `NAMESRV_ADDR` applies if the file has no `namesrvAddr`. */
export function nameServersOf(config: Reader<"namesrvAddr">, environment: Environment): readonly string[] {
  const variable = environment["NAMESRV_ADDR"]?.trim() ?? "";
  if (config.has("namesrvAddr") || variable === "") return config.value("namesrvAddr").split(";");
  const list = nameServersRule.normalise?.(variable) ?? variable;
  if (!nameServersRule.fits(list))
    config.problems.push(`NAMESRV_ADDR is ${JSON.stringify(variable)}; allowed: ${nameServersRule.allowed}`);
  return list.split(";");
}

function listening(config: Reader<keyof typeof portRules>): Omit<PortSettings, "port"> {
  const host = config.value("bindAddress");
  const places = [{ key: "bindAddress", host }];
  const tls = readServerTls(config, { file: config.file, dials: true, places });
  return { ...serviceSettingsOf(config), host, tls, warnings: config.warnings };
}

/** @throws LogError bad-configuration, with one line per problem. */
export function loadNameServerSettings(
  file: string | undefined,
  environment: Environment = process.env,
): PortSettings {
  const config = new ApacheConfig(file, nameServerRules, rocketmqNameServerKeys, environment);
  const settings = { ...listening(config), port: config.number("listenPort") };
  config.check();
  return settings;
}

/** @param file properties, or RocketMQ's `rmq-proxy.json`. @throws LogError bad-configuration. */
export function loadGrpcProxySettings(
  file: string | undefined,
  environment: Environment = process.env,
): GrpcProxySettings {
  const config = new ApacheConfig(file, grpcProxyRules, rocketmqProxyKeys, environment);
  const port = config.number(config.either("listenPort", "grpcServerPort"));
  const settings = { ...listening(config), port, nameServers: nameServersOf(config, environment) };
  config.check();
  return settings;
}
