import { loadBrokerSettings } from "../../prod/broker/broker-config.ts";
import { BrokerServer } from "../../prod/broker/broker-server.ts";
import { parseDash, required } from "../command/dash-command.ts";
import { runService } from "../run-service.ts";

const syntax = {
  about: "run a broker in the foreground",
  options: [{ short: "c", long: "configFile", value: "file", about: "the configuration file; required" }],
};

/** `mqbroker -c FILE`. */
export async function brokerCommand(args: readonly string[]): Promise<number> {
  const parsed = parseDash("mqbroker", syntax, args, ({ options }) => ({ file: required(options, "c") }));
  return typeof parsed === "number" ? parsed : await runBroker("mqbroker", parsed.file);
}

export async function runBroker(name: string, file: string): Promise<number> {
  return await runService(name, () => {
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
