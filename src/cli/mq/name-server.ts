import { NameServer } from "../../prod/broker/name-server.ts";
import { loadNameServerSettings } from "../../prod/broker/port-config.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";
import { effectiveSettings, optionsOf } from "./service-options.ts";

/** `mqnamesrv [-c FILE] [-p PORT]`. */
export async function nameServerCommand(args: readonly string[]): Promise<number> {
  const options = optionsOf(args, { c: /./, p: /^\d{1,5}$/ });
  if (options === undefined) return showUsage("Usage: mqnamesrv [-c <configuration file>] [-p PORT]\n", args);
  return await runService("mqnamesrv", () => {
    const settings = effectiveSettings(options, loadNameServerSettings(options.get("c")));
    const { logLevel, warnings } = settings;
    return { logLevel, warnings, create: (logger) => new NameServer(settings, logger) };
  });
}
