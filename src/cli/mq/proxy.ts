import { GrpcProxyServer } from "../../prod/broker/grpc-proxy-server.ts";
import { loadGrpcProxySettings } from "../../prod/broker/port-config.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";
import { effectiveSettings, optionsOf } from "./service-options.ts";

/** `mqproxy [-c FILE] [-n HOST:PORT;...] [-p PORT]`. */
export async function proxyCommand(args: readonly string[]): Promise<number> {
  const options = optionsOf(args, { c: /./, n: /^[^\s;]+:\d+(;[^\s;]+:\d+)*$/, p: /^\d{1,5}$/ });
  if (options === undefined)
    return showUsage("Usage: mqproxy [-c <configuration file>] [-n HOST:PORT;HOST:PORT] [-p PORT]\n", args);
  return await runService("mqproxy", () => {
    const loaded = effectiveSettings(options, loadGrpcProxySettings(options.get("c")));
    const settings = { ...loaded, nameServers: options.get("n")?.split(";") ?? loaded.nameServers };
    const { logLevel, warnings } = settings;
    return { logLevel, warnings, create: (logger) => new GrpcProxyServer(settings, logger) };
  });
}
