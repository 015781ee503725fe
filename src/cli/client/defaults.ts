/** Where `quorumlog dev` and Apache's guides put each service. Clients use these unless told otherwise. */
export const defaultMetadata = "127.0.0.1:2181";
export const defaultLedgersRoot = "/messaging/bookkeeper/ledgers";
export const defaultNamespacePath = "/messaging/distributedlog/mynamespace";
export const defaultNamespace: string = `distributedlog://${defaultMetadata}${defaultNamespacePath}`;
export const defaultNameServer = "127.0.0.1:9876";
export const defaultConsolePort = 8_090;
