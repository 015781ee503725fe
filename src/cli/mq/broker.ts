import { loadBrokerSettings } from "../../prod/broker/broker-config.ts";
import { BrokerServer } from "../../prod/broker/broker-server.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";

/** `mqbroker -c FILE`. */
export async function brokerCommand(args: readonly string[]): Promise<number> {
  const [flag, file, ...more] = args;
  if (flag !== "-c" || file === undefined || more.length > 0)
    return showUsage("Usage: mqbroker -c <configuration file>\n", args);
  return await runService("mqbroker", () => {
    const settings = loadBrokerSettings(file);
    let server: BrokerServer | undefined;
    return {
      logLevel: settings.logLevel,
      warnings: settings.warnings,
      create: (logger) => ({
        start: async () => {
          server = await BrokerServer.open(settings, logger);
          await server.start();
        },
        stop: async () => await server?.stop(),
        abandon: () => server?.abandon(),
        describe: () => `broker ${settings.self} of ${settings.name} serves on port ${settings.port}`,
      }),
    };
  });
}
