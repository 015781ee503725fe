import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { loadGrpcProxySettings } from "../../prod/servers/broker/port-config.ts";
import { GrpcProxyServer } from "../../prod/servers/broker/proxy/grpc-proxy-server.ts";
import { parseDash, portOption } from "../command/dash-command.ts";
import { runService } from "../run-service.ts";

const syntax = {
  about: "run a proxy for RocketMQ's gRPC clients in the foreground",
  options: [
    { short: "c", long: "configFile", value: "file", about: "the configuration file" },
    {
      short: "n",
      long: "namesrvAddr",
      value: "host:port;...",
      about: "the name servers; overrides the file",
    },
    {
      short: "p",
      long: "port",
      value: "port",
      about: "the port to listen on; overrides the file; 8081 by default",
    },
  ],
};

export interface BrokerProxyArguments {
  readonly config?: string | undefined;
  /** Separated by semicolons. */
  readonly nameServer?: string | undefined;
  readonly port?: number | undefined;
}

/** `mqproxy [-c FILE] [-n HOST:PORT;...] [-p PORT]`. */
export async function proxyCommand(args: readonly string[]): Promise<number> {
  const parsed = parseDash("mqproxy", syntax, args, ({ options }) => {
    const nameServer = options.get("n");
    if (nameServer !== undefined && !/^[^\s;]+:\d+(;[^\s;]+:\d+)*$/.test(nameServer))
      throw new UsageError(`-n is ${JSON.stringify(nameServer)}; allowed: HOST:PORT;HOST:PORT`);
    return { config: options.get("c"), nameServer, port: portOption(options, "p") };
  });
  return typeof parsed === "number" ? parsed : await runBrokerProxy("mqproxy", parsed);
}

export async function runBrokerProxy(
  name: string,
  { config, nameServer, port }: BrokerProxyArguments,
): Promise<number> {
  return await runService(name, () => {
    const loaded = loadGrpcProxySettings(config);
    const settings = {
      ...loaded,
      port: port ?? loaded.port,
      nameServers: nameServer?.split(";") ?? loaded.nameServers,
    };
    const { logLevel, warnings } = settings;
    return { logLevel, warnings, create: (logger) => new GrpcProxyServer(settings, logger) };
  });
}
