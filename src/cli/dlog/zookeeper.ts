import { MetadataNode } from "../../prod/metadata/metadata-node.ts";
import { loadZookeeperConfig } from "../../prod/metadata/zookeeper-config.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";

const usage = "Usage: dlog zookeeper <configuration file>\nAn example: conf/zookeeper.conf.template\n";

/** `dlog zookeeper CONF`: a metadata server in the foreground. @returns the exit code once it has stopped. */
export async function zookeeperCommand(args: readonly string[]): Promise<number> {
  const [file = ""] = args;
  if (args.length !== 1 || file.startsWith("-")) return showUsage(usage, args);
  return await runService("dlog zookeeper", (logger) => {
    const config = loadZookeeperConfig(file);
    for (const warning of config.warnings) logger.warn(warning);
    const node = new MetadataNode(config, logger);
    const addresses = config.listeners.map(({ address }) => address).join(" and ");
    return {
      start: () => node.start(),
      stop: () => node.stop(),
      describe: () => `serving ZooKeeper clients at ${addresses}`,
    };
  });
}
