import { LogError } from "../../core/base/errors.ts";
import { defaultNamespace } from "../../prod/platform/process/defaults.ts";
import { loadProxySettings } from "../../prod/servers/write-proxy/proxy-config.ts";
import { type ProxyOptions, ProxyServer } from "../../prod/servers/write-proxy/proxy-server.ts";
import { confFile } from "../command/home.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";

const usage = `Usage: dlog writeproxy

It is configured by these environment variables (with their defaults):
  WP_NAMESPACE     ${defaultNamespace}
  WP_SERVICE_PORT  4181
  WP_STATS_PORT    9000   health and metrics; 0 for none
  WP_SHARD_ID      0
  WP_CONF_FILE     conf/write_proxy.conf
`;

/** `dlog writeproxy`: a write proxy in the foreground. @returns the exit code once it has stopped. */
export async function writeproxyCommand(args: readonly string[]): Promise<number> {
  return args.length > 0 ? showUsage(usage, args) : await runWriteProxy("dlog writeproxy");
}

/** @param given overrides the variables. */
export async function runWriteProxy(
  name: string,
  given: Partial<ProxyOptions> = {},
  conf?: string,
): Promise<number> {
  return await runService(name, () => {
    const options = { ...optionsOf(process.env), ...given };
    const file = conf ?? (process.env["WP_CONF_FILE"] || confFile("write_proxy.conf"));
    const settings = loadProxySettings(file);
    return {
      logLevel: settings.logLevel,
      create: (logger) => new ProxyServer(settings, options, logger),
    };
  });
}

/** @throws LogError bad-configuration */
function optionsOf(environment: NodeJS.ProcessEnv): ProxyOptions {
  const number = (name: string, fallback: number, low: number, high: number): number => {
    const text = environment[name]?.trim() || String(fallback);
    if (/^\d{1,10}$/.test(text) && Number(text) >= low && Number(text) <= high) return Number(text);
    throw new LogError(
      "bad-configuration",
      `${name} is ${JSON.stringify(text)}; allowed: a whole number from ${low} to ${high}`,
    );
  };
  return {
    namespace: environment["WP_NAMESPACE"]?.trim() || defaultNamespace,
    port: number("WP_SERVICE_PORT", 4_181, 1, 65_535),
    statsPort: number("WP_STATS_PORT", 9_000, 0, 65_535),
    shard: number("WP_SHARD_ID", 0, 0, 2_147_483_647),
  };
}
