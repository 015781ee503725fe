import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { loadProxySettings } from "../../prod/stream/proxy-config.ts";
import type { ProxyOptions } from "../../prod/stream/proxy-server.ts";
import { ProxyServer } from "../../prod/stream/proxy-server.ts";
import { root } from "../command/invocation.ts";
import { runService } from "../run-service.ts";

/** The namespace of the cluster guide, which does not set WP_NAMESPACE. */
const guideNamespace = "distributedlog://127.0.0.1:2181/messaging/distributedlog/mynamespace";

const usage = `Usage: dlog writeproxy

It is configured by these environment variables (with their defaults):
  WP_NAMESPACE     ${guideNamespace}
  WP_SERVICE_PORT  4181
  WP_STATS_PORT    9000   health and metrics; 0 for none
  WP_SHARD_ID      0
  WP_CONF_FILE     conf/write_proxy.conf
`;

/** `dlog writeproxy`: a write proxy in the foreground. @returns the exit code once it has stopped. */
export async function writeproxyCommand(args: readonly string[]): Promise<number> {
  if (args.length > 0) {
    const isHelp = ["--help", "-h", "help"].includes(args[0] ?? "");
    (isHelp ? process.stdout : process.stderr).write(usage);
    return isHelp ? exitCodes.ok : exitCodes.usage;
  }
  return await runService("dlog writeproxy", () => {
    const options = optionsOf(process.env);
    const file = process.env["WP_CONF_FILE"] || path.join(root, "conf/write_proxy.conf");
    const settings = loadProxySettings(file);
    return { logLevel: settings.logLevel, create: (logger) => new ProxyServer(settings, options, logger) };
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
    namespace: environment["WP_NAMESPACE"]?.trim() || guideNamespace,
    port: number("WP_SERVICE_PORT", 4_181, 1, 65_535),
    statsPort: number("WP_STATS_PORT", 9_000, 0, 65_535),
    shard: number("WP_SHARD_ID", 0, 0, 2_147_483_647),
  };
}
