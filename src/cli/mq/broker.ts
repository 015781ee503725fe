import { loadBrokerSettings } from "../../prod/servers/broker/broker-config.ts";
import { BrokerServer } from "../../prod/servers/broker/broker-server.ts";
import { parseDash, required } from "../command/dash-command.ts";
import { runService } from "../run-service.ts";

const syntax = {
  about: "run a broker in the foreground",
  options: [
    { short: "c", long: "configFile", value: "file", about: "the configuration file; required" },
    {
      short: "n",
      long: "namesrvAddr",
      value: "host:port;...",
      about: "the name servers; overrides the file",
    },
  ],
};

/** `mqbroker -c FILE [-n HOST:PORT;...]`. */
export async function brokerCommand(args: readonly string[]): Promise<number> {
  const parsed = parseDash("mqbroker", syntax, args, ({ options }) => ({
    file: required(options, "c"),
    nameServers: options.get("n"),
  }));
  return typeof parsed === "number" ? parsed : await runBroker("mqbroker", parsed.file, parsed.nameServers);
}

export async function runBroker(name: string, file: string, nameServers?: string): Promise<number> {
  return await runService(name, () => {
    const settings = loadBrokerSettings(file, undefined, nameServers);
    let server: BrokerServer | undefined;
    return {
      logLevel: settings.logLevel,
      warnings: settings.warnings,
      drainSeconds: settings.drainSeconds,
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
