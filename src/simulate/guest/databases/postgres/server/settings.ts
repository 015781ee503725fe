import type { PostgresPlan } from "../protocol.ts";
import { isRedirected, parseDuration, redirectedSettings, storedName } from "../sql/timeouts.ts";

export const superuser = "postgres";
export const port = 5432;
/** For the monitor and for `sim.query`, which do not count against `max_connections`. */
export const directConnectionsMax = 16;
/** A waiting process is suspended long before this. See `lock-step/deadlocks.ts`. */
export const realDeadlockCheckMs = 3_000;

/** Nothing may run in the background, depend on real time, or reach outside the private directory. */
const fixed: Readonly<Record<string, string>> = {
  listen_addresses: "",
  port: `${port}`,
  fsync: "off",
  full_page_writes: "off",
  wal_level: "minimal",
  max_wal_senders: "0",
  max_wal_size: "100GB",
  checkpoint_timeout: "1d",
  autovacuum: "off",
  track_counts: "off",
  bgwriter_lru_maxpages: "0",
  max_worker_processes: "0",
  max_logical_replication_workers: "0",
  max_parallel_workers_per_gather: "0",
  synchronize_seqscans: "off",
  dynamic_shared_memory_type: "mmap",
  restart_after_crash: "off",
  lc_messages: "C",
  logging_collector: "off",
  log_destination: "stderr",
  log_min_messages: "log",
  log_line_prefix: "",
  deadlock_timeout: `${realDeadlockCheckMs}`,
};
const reserved =
  /^(unix_socket_|data_directory|io_method|archive_|synchronous_standby|shared_preload)|_file$/;

export function connectionsMax({ settings }: Pick<PostgresPlan, "settings">): number {
  return Number(settings["max_connections"] ?? 100);
}

/** @throws if the user's settings would break the simulation. */
export function serverArguments(
  directory: string,
  version: number,
  { port: _simulatedPort, ...settings }: PostgresPlan["settings"],
): string[] {
  for (const [name, value] of Object.entries(settings)) {
    if (storedName(name) in fixed || (reserved.test(name) && !name.includes(".")))
      throw new Error(`The setting ${name} is fixed in a simulation. Remove it.`);
    if (isRedirected(name) && Number.isNaN(parseDuration(value, "ms")))
      throw new Error(`The setting ${name} must be a duration such as "5s", but is "${value}".`);
  }
  const chosen = {
    ...Object.fromEntries(redirectedSettings.map((name) => [name, "0"])),
    deadlock_timeout: "1s",
    shared_buffers: "32MB",
    timezone: "UTC",
    jit: "off",
    // ANALYZE reads 300 times as many rows before it resorts to a random sample.
    default_statistics_target: "1000",
    ...settings,
    max_connections: connectionsMax({ settings }) + 2 * directConnectionsMax,
    "quorumlog.max_connections": connectionsMax({ settings }),
  };
  const all = [
    ...Object.entries(chosen).map(([name, value]) => [storedName(name), value]),
    ...Object.entries({ ...fixed, ...(version >= 18 && { io_method: "sync" }) }),
  ];
  return ["-D", directory, "-k", `"${directory}"`, ...all.map(([name, value]) => `--${name}=${value}`)];
}
