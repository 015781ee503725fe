import { millisecond, second } from "../../../core/base/units.ts";
import { signals } from "../constants.ts";
import { terminated } from "../guest.ts";
import { type Binding, errno, realBinding } from "../internals.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { machineMemory, memoryUsage } from "./memory.ts";
import { ignoring } from "./parts.ts";

const userId = 1_000;
const freeMemory = machineMemory - memoryUsage.rss;
/** Computation takes no time, but programs divide by these figures. */
const startCpuTime = 50 * millisecond;
const cpuShare = 0.01;
const bootTime = 10 * second;
/** These do not end a process that has no handler. */
const harmlessSignals = /^SIG(CHLD|CONT|PIPE|URG|USR1|WINCH|XFSZ)$/;

export function processBinding(guest: GuestProcess): Binding {
  const hrtimeBuffer = new Uint32Array(4);
  const hrtimeBigInt = new BigUint64Array(hrtimeBuffer.buffer);
  const none = (): unknown[] => new guest.realm.Array();
  const cpuTimes = (): number[] => [
    startCpuTime + Math.floor((guest.micros() - guest.loop.startedAt) * cpuShare),
    0,
  ];
  const cpuUsage = (into: Float64Array): void => into.set(cpuTimes());
  return {
    ...ignoring(["setEmitWarningSync"]),
    cpuUsage,
    threadCpuUsage: cpuUsage,
    resourceUsage: (into: Float64Array) => into.set([...cpuTimes(), memoryUsage.rss / 1_024]),
    hrtimeBuffer,
    hrtime: () => {
      const now = guest.micros();
      hrtimeBuffer.set([0, Math.floor(now / second), (now % second) * 1_000]);
    },
    hrtimeBigInt: () => hrtimeBigInt.fill(BigInt(guest.micros()) * 1_000n),
    uptime: () => (guest.micros() - guest.loop.startedAt) / second,
    memoryUsage: (into: Float64Array) => into.set(Object.values(memoryUsage)),
    rss: () => memoryUsage.rss,
    constrainedMemory: () => 0,
    availableMemory: () => freeMemory,
    _getActiveRequests: none,
    _getActiveHandles: none,
    getActiveResourcesInfo: none,
    _rawDebug: (text: string) => guest.print("stderr", `${text}\n`),
    _kill: (pid: number, signal: number) => kill(guest, pid, signal),
    dlopen: (_module: unknown, path: string) => guest.loadAddon(path),
    loadEnvFile: (path = ".env") => {
      const text = guest.builtin<typeof import("node:fs")>("fs").readFileSync(path, "utf8");
      const variables = guest.builtin<typeof import("node:util")>("util").parseEnv(text);
      for (const [name, value] of Object.entries(variables)) guest.process.env[name] ??= value;
    },
    reallyExit: (code: number) => {
      guest.exit(code);
      throw terminated;
    },
  };
}

/** A host has only one process. */
function kill(guest: GuestProcess, pid: number, signal: number): number {
  if (Number(pid) !== guest.process.pid) return errno("ESRCH");
  const [name] = Object.entries(signals).find(([, number]) => number === signal) ?? [];
  if (name === undefined) return signal === 0 ? 0 : errno("EINVAL");
  if (name !== "SIGKILL" && guest.process.listenerCount(name) > 0) {
    guest.later(0, () => guest.signal(name, signal));
    return 0;
  }
  if (harmlessSignals.test(name)) return 0;
  guest.signal(name, signal);
  throw terminated;
}

export function credentialsBinding(guest: GuestProcess): Binding {
  const id = (): number => userId;
  return {
    implementsPosixCredentials: true,
    safeGetenv: (name: string) => guest.process.env[name],
    getTempDir: () => guest.process.env["TMPDIR"] ?? "/tmp",
    ...{ getuid: id, geteuid: id, getgid: id, getegid: id },
    getgroups: () => guest.realm.Array.of(userId),
  };
}

export function osBinding(guest: GuestProcess): Binding {
  const { host, realm } = guest;
  const home = (): string => guest.process.env["HOME"] ?? host.program.cwd;
  const uptimeMs = (): number => (bootTime + guest.micros()) / millisecond;
  return {
    ...ignoring(["getLoadAvg", "setPriority"]),
    getPriority: () => 0,
    getHostname: () => host.name,
    getHomeDirectory: home,
    getUserInfo: () =>
      realm.adopt({ uid: userId, gid: userId, username: "node", homedir: home(), shell: "/bin/sh" }),
    getUptime: () => uptimeMs() / 1_000,
    getTotalMem: () => machineMemory,
    getFreeMem: () => freeMemory,
    getAvailableParallelism: () => 1,
    getCPUs: () => [
      "simulated",
      1_000,
      ...[cpuShare, 0, 0, 1 - cpuShare, 0].map((share) => Math.floor(share * uptimeMs())),
    ],
    getOSInformation: () => ["Linux", "simulated", "6.0.0", "x86_64"],
    getInterfaceAddresses: () => [
      ...["lo", "127.0.0.1", "255.0.0.0", "IPv4", "00:00:00:00:00:00", true, -1],
      ...["eth0", host.ip, "255.255.0.0", "IPv4", "02:00:00:00:00:01", false, -1],
    ],
  };
}

interface Performance {
  readonly constants: Record<string, number>;
  readonly milestones: Float64Array;
  readonly Histogram: new (
    lowest: number,
    highest: number,
    figures: number,
  ) => { record(value: number): void; reset(): void };
}

export function performanceBinding(guest: GuestProcess): Binding {
  const { constants, milestones: real, Histogram } = realBinding<Performance>("performance");
  const { startedAt } = guest.loop;
  const milestones = new Float64Array(real.length).fill(startedAt * 1_000);
  const set = (name: string, value: number): void =>
    milestones.set([value], constants[`NODE_PERFORMANCE_MILESTONE_${name}`]);
  // Node.js reports no utilization unless the loop started after the origin.
  set("LOOP_START", startedAt * 1_000 + 1);
  set("LOOP_EXIT", -1);
  set("TIME_ORIGIN_TIMESTAMP", guest.clock.wall());
  return {
    ...ignoring(["setupObservers", "installGarbageCollectionTracking", "removeGarbageCollectionTracking"]),
    ...ignoring(["updateGarbageCollectionTracking"]),
    Histogram: class extends Histogram {
      #previous: number | undefined;

      // The native method is a property of the instance, so it would hide a method of this class.
      recordDelta = (): void => {
        const now = guest.micros();
        if (this.#previous !== undefined) this.record(Math.max(1, (now - this.#previous) * 1_000));
        this.#previous = now;
      };
    },
    uvMetricsInfo: () => [0, 0, 0],
    constants: guest.realm.Object.create(
      guest.realm.Object.prototype,
      Object.getOwnPropertyDescriptors(constants),
    ),
    milestones,
    now: () => (guest.micros() - startedAt) / millisecond,
    loopIdleTime: () => ((guest.micros() - startedAt) / millisecond) * (1 - cpuShare),
    // The loop is never delayed. Without a sample the mean would be NaN, which load shedders take for overload.
    createELDHistogram: (resolutionMs: number) => {
      const histogram = new Histogram(1, Number.MAX_SAFE_INTEGER, 3);
      const clear = histogram.reset.bind(histogram);
      const reset = (): void => {
        clear();
        histogram.record(resolutionMs * 1_000_000);
      };
      return Object.assign(histogram, { start: reset, reset }, ignoring(["stop"]));
    },
  };
}
