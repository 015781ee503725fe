import { LogError } from "../../../../core/base/errors.ts";

/** Sends one report, and retries it for at most this long. @throws LogError */
type Report = (msMax: number) => Promise<unknown>;

/** The lease of a push consumer's message. */
const reportMsMax = 60_000;
/** Per broker group. The messages of further pops wait for their leases. */
const reportsMax = 16_384;
const concurrentReportsMax = 256;

/** Reports the pops whose responses reach no consumer, so that the leader delivers their messages again at once. */
export class LostPops {
  /** By broker group. Each list has a task that sends its reports. */
  private readonly waiting = new Map<string, { readonly report: Report; readonly until: number }[]>();

  add(brokerGroup: string, report: Report): void {
    const isSending = this.waiting.has(brokerGroup);
    const reports = this.waiting.getOrInsert(brokerGroup, []);
    if (reports.length < reportsMax) reports.push({ report, until: performance.now() + reportMsMax });
    if (!isSending) void this.sendAll(brokerGroup);
  }

  /** While the group has no leader, only one report looks for it. */
  private async sendAll(brokerGroup: string): Promise<void> {
    const reports = this.waiting.get(brokerGroup) ?? [];
    for (let count = 1; reports.length > 0;) {
      const sent = reports
        .splice(0, count)
        .map(({ report, until }) => isSent(report(until - performance.now())));
      count = (await Promise.all(sent)).every(Boolean) ? concurrentReportsMax : 1;
    }
    this.waiting.delete(brokerGroup);
  }
}

async function isSent(response: Promise<unknown>): Promise<boolean> {
  try {
    await response;
    return true;
  } catch (error) {
    if (error instanceof LogError) return false;
    throw error;
  }
}
