import { GrpcProxy } from "../../prod/broker/grpc-proxy.ts";
import { loadGrpcProxySettings } from "../../prod/broker/port-config.ts";
import { logContained } from "../../prod/wire/contained-log.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";
import { effectiveSettings, optionsOf } from "./service-options.ts";

/** `mqproxy [-c FILE] [-n HOST:PORT;...] [-p PORT]`. */
export async function proxyCommand(args: readonly string[]): Promise<number> {
  const options = optionsOf(args, { c: /./, n: /^[^\s;]+:\d+(;[^\s;]+:\d+)*$/, p: /^\d{1,5}$/ });
  if (options === undefined)
    return showUsage("Usage: mqproxy [-c <configuration file>] [-n HOST:PORT;HOST:PORT] [-p PORT]\n", args);
  return await runService("mqproxy", (logger) => {
    const settings = loadGrpcProxySettings(options.get("c"));
    const { host, port, tls, nameServers } = effectiveSettings(options, settings, logger);
    const proxy = new GrpcProxy(options.get("n")?.split(";") ?? nameServers, tls, logContained(logger));
    return {
      start: async () => void (await proxy.start(host, port)),
      stop: () => proxy.stop(),
      describe: () => `serving RocketMQ's gRPC clients on port ${port}`,
    };
  });
}
