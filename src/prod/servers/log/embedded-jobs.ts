import { LogError } from "../../../core/base/errors.ts";
import { JobStore } from "../../../core/jobs/job-store.ts";
import { checkedObject, checkedText } from "../../clients/common/client-input.ts";
import type { EmbeddedJobsOptions } from "../../clients/jobs/jobs-options.ts";
import { parsePeers } from "../../platform/process/peer-list.ts";
import { makeLogger } from "../../runtime/logging/logging.ts";
import { loadConfig } from "./config.ts";
import type { OwnClient } from "./program-calls.ts";
import { ownClientOf, QuorumServer } from "./server.ts";

export interface EmbeddedNode extends OwnClient {
  stop(): Promise<void>;
}

/** The recorded address of a node that has no port. `serve log` can later serve its directory there. */
const unusedAddress = "127.0.0.1:40911";

/** Starts a node with the program `jobs` in this process. @throws LogError as `QuorumServer.start` does. */
export async function startEmbeddedNode({
  directory,
  listen,
  settings = {},
}: EmbeddedJobsOptions): Promise<EmbeddedNode> {
  if (checkedText("directory", directory) === "")
    throw new LogError("bad-configuration", "directory must not be empty");
  if (listen !== undefined && parsePeers(`n0-${checkedText("listen", listen)}`)?.length !== 1)
    throw new LogError(
      "bad-configuration",
      `listen is ${JSON.stringify(listen)}; it must be host:port, such as ${unusedAddress}`,
    );
  const given = Object.entries(checkedObject("settings", settings)).map(([key, value]) => [
    key,
    String(value),
  ]);
  const self = String(settings["dLegerSelfId"] ?? "n0");
  const defaults = {
    dLegerSelfId: self,
    dLegerPeers: `${self}-${listen ?? unusedAddress}`,
    httpPort: "0",
    logLevel: "warn",
  };
  const config = loadConfig({
    flags: { ...defaults, ...Object.fromEntries(given), storePathRootDir: directory },
  });
  const hasPort = listen !== undefined || "dLegerPeers" in settings;
  const server = new QuorumServer(config, makeLogger(config.logLevel, 2), {
    application: () => new JobStore(),
    hasPort,
  });
  await server.start();
  return { ...ownClientOf(server), stop: () => server.stop() };
}
