// biome-ignore lint/performance/noBarrelFile: tests and benchmarks must take their ports from one allocator.
export { freePort, freePortRange, freePorts, isFree } from "#harness/free-ports";
