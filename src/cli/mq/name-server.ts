import { NameServerProcess } from "../../prod/servers/broker/name-server.ts";
import { loadNameServerSettings } from "../../prod/servers/broker/port-config.ts";
import { parseDash, portOption } from "../command/dash-command.ts";
import { runService } from "../run-service.ts";

const syntax = {
  about: "run a name server in the foreground",
  options: [
    { short: "c", long: "configFile", value: "file", about: "the configuration file" },
    {
      short: "p",
      long: "port",
      value: "port",
      about: "the port to listen on; overrides the file; 9876 by default",
    },
  ],
};

export interface NameServerArguments {
  readonly config?: string | undefined;
  readonly port?: number | undefined;
}

/** `mqnamesrv [-c FILE] [-p PORT]`. */
export async function nameServerCommand(args: readonly string[]): Promise<number> {
  const parsed = parseDash("mqnamesrv", syntax, args, ({ options }) => ({
    config: options.get("c"),
    port: portOption(options, "p"),
  }));
  return typeof parsed === "number" ? parsed : await runNameServer("mqnamesrv", parsed);
}

export async function runNameServer(name: string, { config, port }: NameServerArguments): Promise<number> {
  return await runService(name, () => {
    const settings = loadNameServerSettings(config, process.env, port);
    const { logLevel, warnings } = settings;
    return { logLevel, warnings, create: (logger) => new NameServerProcess(settings, logger) };
  });
}
