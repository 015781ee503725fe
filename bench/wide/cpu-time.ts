import * as fs from "node:fs";

/** CPU time in microseconds, user plus system. */
export interface CpuTime {
  readonly client: number;
  readonly servers: number;
}

const threadsOf = (pid: number): string[] =>
  fs.readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`);

/** Of a running process and its running descendants. The scheduler's count is exact, while `stat` has ticks of 10 ms. */
function microsOfTree(pid: number): number {
  let micros = 0;
  for (const thread of threadsOf(pid)) {
    micros += Number.parseInt(fs.readFileSync(`${thread}/schedstat`, "utf8"), 10) / 1_000;
    for (const child of fs.readFileSync(`${thread}/children`, "utf8").match(/\d+/g) ?? [])
      micros += microsOfTree(Number(child));
  }
  return micros;
}

/** Of this process, and of its children that have exited. */
function ownMicros(): number {
  const { user, system } = process.cpuUsage();
  const fields = fs.readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)?.split(" ") ?? [];
  return user + system + (Number(fields[13]) + Number(fields[14])) * 10_000;
}

/** @param pids of processes that run throughout. One that starts and exits meanwhile counts as a client. */
export async function cpuTimeOf(
  run: () => Promise<unknown>,
  pids: { readonly clients: readonly number[]; readonly servers: readonly number[] },
): Promise<CpuTime> {
  const total = (some: readonly number[]): number => some.reduce((sum, pid) => sum + microsOfTree(pid), 0);
  const before = { servers: total(pids.servers), client: total(pids.clients) + ownMicros() };
  await run();
  return {
    client: ownMicros() + total(pids.clients) - before.client,
    servers: total(pids.servers) - before.servers,
  };
}
