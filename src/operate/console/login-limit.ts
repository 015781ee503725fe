import { isIPv6 } from "node:net";

export const failuresMax = 10;
const windowMs = 60_000;
/** Further clients share one allowance. */
export const clientsMax = 1_000;

/** A machine may use every address of its IPv6 /64. */
function networkOf(address: string): string {
  if (!isIPv6(address) || address.includes(".")) return address;
  const [head = [], tail = []] = address.split("::").map((part) => part.match(/[^:]+/g) ?? []);
  return [...head, ...new Array(8 - head.length - tail.length).fill("0"), ...tail].slice(0, 4).join(":");
}

/** Limits how many passwords a client can try. Times are those of a monotonic clock. */
export class LoginLimit {
  /** In the order in which they end. */
  private readonly windows = new Map<string, { readonly endMs: number; readonly failed: Set<string> }>();

  /** @returns 0 if the client may try now. */
  waitSeconds(address: string, nowMs: number): number {
    const window = this.windows.get(this.clientOf(address, nowMs));
    return window === undefined || window.failed.size < failuresMax
      ? 0
      : Math.ceil((window.endMs - nowMs) / 1_000);
  }

  /** @param login identifies the attempt. An open page repeats a password that was changed, which counts once. */
  failed(address: string, login: string, nowMs: number): void {
    const client = this.clientOf(address, nowMs);
    const window = this.windows.get(client) ?? { endMs: nowMs + windowMs, failed: new Set<string>() };
    window.failed.add(login);
    this.windows.set(client, window);
  }

  private clientOf(address: string, nowMs: number): string {
    for (const [client, { endMs }] of this.windows) {
      if (endMs > nowMs) break;
      this.windows.delete(client);
    }
    const network = networkOf(address);
    return this.windows.has(network) || this.windows.size < clientsMax ? network : "others";
  }
}
