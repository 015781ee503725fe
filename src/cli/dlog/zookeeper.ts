import { MetadataNode } from "../../prod/servers/metadata/metadata-node.ts";
import { loadZookeeperConfig } from "../../prod/servers/metadata/zookeeper-config.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";

const usage = "Usage: dlog zookeeper <configuration file>\nAn example: conf/zookeeper.conf.template\n";

/** `dlog zookeeper CONF`: a metadata server in the foreground. @returns the exit code once it has stopped. */
export async function zookeeperCommand(args: readonly string[]): Promise<number> {
  const [file = ""] = args;
  if (args.length !== 1 || file.startsWith("-")) return showUsage(usage, args);
  return await runMetadataServer("dlog zookeeper", file);
}

export async function runMetadataServer(name: string, file: string): Promise<number> {
  return await runService(name, () => {
    const config = loadZookeeperConfig(file);
    const { logLevel, warnings } = config;
    return { logLevel, warnings, create: (logger) => new MetadataNode(config, logger) };
  });
}
