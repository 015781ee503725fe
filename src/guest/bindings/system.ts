import { mebibyte, millisecond, second } from "../../core/base/units.ts";
import { signals } from "../constants.ts";
import { terminated } from "../guest.ts";
import { type Binding, errno, realBinding } from "../internals.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { ignoring, pick } from "./parts.ts";

const userId = 1_000;
const usedMemory = 64 * mebibyte;
const totalMemory = 8_192 * mebibyte;

export function processBinding(guest: GuestProcess): Binding {
  const hrtimeBuffer = new Uint32Array(4);
  const hrtimeBigInt = new BigUint64Array(hrtimeBuffer.buffer);
  const none = (): unknown[] => new guest.realm.Array();
  return {
    ...ignoring(["setEmitWarningSync", "cpuUsage", "threadCpuUsage", "resourceUsage"]),
    hrtimeBuffer,
    hrtime: () => {
      const now = guest.micros();
      hrtimeBuffer.set([0, Math.floor(now / second), (now % second) * 1_000]);
    },
    hrtimeBigInt: () => hrtimeBigInt.fill(BigInt(guest.micros()) * 1_000n),
    uptime: () => (guest.micros() - guest.loop.startedAt) / second,
    memoryUsage: (into: Float64Array) => into.fill(usedMemory),
    rss: () => usedMemory,
    constrainedMemory: () => 0,
    availableMemory: () => totalMemory - usedMemory,
    _getActiveRequests: none,
    _getActiveHandles: none,
    getActiveResourcesInfo: none,
    _rawDebug: (text: string) => guest.print("stderr", `${text}\n`),
    _kill: (pid: number, signal: number) => kill(guest, pid, signal),
    dlopen: () => guest.refuse("a native addon"),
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
  const user = () => ({ uid: userId, gid: userId, username: "node", homedir: home(), shell: "/bin/sh" });
  return {
    ...ignoring(["getLoadAvg", "setPriority"]),
    getPriority: () => 0,
    getHostname: () => host.name,
    getHomeDirectory: home,
    // An object in some versions, and an array in others.
    getUserInfo: () =>
      realm.adopt(
        Array.isArray(realBinding<{ getUserInfo(): unknown }>("os").getUserInfo())
          ? Object.values(user())
          : user(),
      ),
    getUptime: () => guest.micros() / second,
    getTotalMem: () => totalMemory,
    getFreeMem: () => totalMemory - usedMemory,
    getAvailableParallelism: () => 1,
    getCPUs: () => ["simulated", 1_000, 0, 0, 0, 0, 0],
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
  readonly Histogram: new (lowest: number, highest: number, figures: number) => object;
}

export function performanceBinding(guest: GuestProcess): Binding {
  const { constants, milestones: real, Histogram } = realBinding<Performance>("performance");
  const { startedAt } = guest.loop;
  const milestones = new Float64Array(real.length);
  const set = (name: string, value: number): void =>
    milestones.set([value], constants[`NODE_PERFORMANCE_MILESTONE_${name}`]);
  set("TIME_ORIGIN", startedAt * 1_000);
  set("TIME_ORIGIN_TIMESTAMP", guest.clock.wall());
  return {
    ...ignoring(["setupObservers", "installGarbageCollectionTracking", "removeGarbageCollectionTracking"]),
    ...ignoring(["updateGarbageCollectionTracking"]),
    ...pick("performance", ["Histogram"]),
    milestones,
    now: () => (guest.micros() - startedAt) / millisecond,
    // Turns take no time, so the loop is always idle and never delayed.
    loopIdleTime: () => (guest.micros() - startedAt) / millisecond,
    createELDHistogram: () =>
      Object.assign(new Histogram(1, Number.MAX_SAFE_INTEGER, 1), ignoring(["start", "stop"])),
  };
}
