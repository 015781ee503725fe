/** The default for nodes and clients: the three nodes of `npm start`. */
export const defaultPeers = "n0-127.0.0.1:40911;n1-127.0.0.1:40912;n2-127.0.0.1:40913";
export const defaultGroup = "default";

/** Where `quorumlog dev` and Apache's guides put each service. Clients use these unless told otherwise. */
export const defaultMetadata = "127.0.0.1:2181";
export const defaultLedgersRoot = "/messaging/bookkeeper/ledgers";
export const defaultNamespacePath = "/messaging/distributedlog/mynamespace";
export const defaultNamespace: string = `distributedlog://${defaultMetadata}${defaultNamespacePath}`;
export const defaultNameServer = "127.0.0.1:9876";
export const defaultConsolePort = 8_090;
export const zkTimeoutMs = 10_000;
