import { NameService } from "../../core/broker/name-service.ts";
import { remotingProtocol } from "../../core/broker/remoting.ts";
import { joinAddress } from "../../prod/base/address.ts";
import { Turns } from "../../prod/base/turn.ts";
import { loadNameServerSettings } from "../../prod/broker/port-config.ts";
import { logContained } from "../../prod/wire/contained-log.ts";
import { WireTcp } from "../../prod/wire/wire-tcp.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";
import { effectiveSettings, optionsOf } from "./service-options.ts";

const connectionsMax = 10_000;

/** `mqnamesrv [-c FILE] [-p PORT]`. */
export async function nameServerCommand(args: readonly string[]): Promise<number> {
  const options = optionsOf(args, { c: /./, p: /^\d{1,5}$/ });
  if (options === undefined) return showUsage("Usage: mqnamesrv [-c <configuration file>] [-p PORT]\n", args);
  const service = new NameService();
  return await runService("mqnamesrv", (logger) => {
    const { host, port, tls } = effectiveSettings(options, loadNameServerSettings(options.get("c")), logger);
    let close = (): void => undefined;
    return {
      start: () =>
        new Promise((resolve, reject) => {
          const listener = new WireTcp({ turns: new Turns(), tls, contained: logContained(logger) }).listen(
            { address: joinAddress(host, port), protocol: remotingProtocol, connectionsMax },
            (connection) => service.accept(connection),
            (error) => (error === undefined ? resolve() : reject(error)),
          );
          close = () => listener.close();
        }),
      stop: async () => close(),
      describe: () => `name server is serving on port ${port}`,
    };
  });
}
