/** The kinds of server, as `quorumlog serve` and `quorumlog config check` name them. */
export const roles = [
  "log",
  "metadata",
  "bookie",
  "write-proxy",
  "broker",
  "name-server",
  "broker-proxy",
] as const;

export type Role = (typeof roles)[number];
