export const cluster = "RaftCluster";
export const nameServers: readonly string[] = ["names0", "names1"];
export const brokers: readonly string[] = ["broker0", "broker1", "broker2"];
export const portOf = { nameServer: 9_876, raft: 40_911, proxy: 8_081 } as const;
export const topic = "orders";
export const queues = 2;
