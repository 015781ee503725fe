import { GrpcEndpoint } from "../../prod/broker/grpc-endpoint.ts";
import { loadEndpointSettings } from "../../prod/broker/port-config.ts";
import { logContained } from "../../prod/wire/contained-log.ts";
import { runService } from "../run-service.ts";
import { showUsage } from "../show-usage.ts";
import { optionsOf, placeOf } from "./service-options.ts";

/** `mqproxy [-c FILE] [-n HOST:PORT;...] [-p PORT]`. */
export async function endpointCommand(args: readonly string[]): Promise<number> {
  const options = optionsOf(args, { c: /./, n: /^[^\s;]+:\d+(;[^\s;]+:\d+)*$/, p: /^\d{1,5}$/ });
  if (options === undefined)
    return showUsage("Usage: mqproxy [-c <configuration file>] [-n HOST:PORT;HOST:PORT] [-p PORT]\n", args);
  return await runService("mqproxy", (logger) => {
    const settings = loadEndpointSettings(options.get("c"));
    const { host, port, tls, nameServers } = placeOf(options, settings, logger);
    const endpoint = new GrpcEndpoint(options.get("n")?.split(";") ?? nameServers, tls, logContained(logger));
    return {
      start: async () => void (await endpoint.start(host, port)),
      stop: () => endpoint.stop(),
      serves: () => `serving RocketMQ's gRPC clients on port ${port}`,
    };
  });
}
