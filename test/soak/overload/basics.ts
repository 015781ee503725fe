import { setTimeout as pause } from "node:timers/promises";
import { Abandoned } from "#harness/processes";

/** The speed of a slow link and of a slow disk. */
export const slowBytesPerSecond = 1_250_000;

export const range = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
export const percent = (share: number): string => `${Math.round(100 * share)} %`;
export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

/** An error as the package's clients throw it. */
export function failure(code: string, retry: "later" | "unknown"): Error {
  return Object.assign(new Error(code), { code, retry });
}

export function codeOf(error: unknown): string {
  const { code, message } = error as { readonly code?: string; readonly message: string };
  return code ?? message;
}

/** Counts failures by their code. */
export class ErrorCounts {
  private readonly counts = new Map<string, number>();

  get isEmpty(): boolean {
    return this.counts.size === 0;
  }

  get text(): string {
    return [...this.counts].map(([code, count]) => `, ${count} x ${code}`).join("");
  }

  add(code: string): void {
    this.counts.set(code, (this.counts.get(code) ?? 0) + 1);
  }
}

export function payload(id: number, bytes: number): Buffer {
  const data = Buffer.alloc(bytes, ".");
  data.write(`${id}`);
  return data;
}

/** NaN for a write of the light client. */
export const idOf = (data: Uint8Array): number =>
  Number.parseInt(Buffer.from(data.subarray(0, 12)).toString(), 10);

/** @returns undefined if the promise has not settled in time. */
export function within<T>(ms: number, promise: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), ms);
    void promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** Runs `count` calls, `lanes` at a time. */
export async function inLanes(
  count: number,
  lanes: number,
  call: (n: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  await Promise.all(
    range(lanes).map(async () => {
      while (next < count) await call(next++);
    }),
  );
}

/** @returns whether the condition became true in time. An exception counts as false. */
export async function eventually(ms: number, condition: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const end = performance.now() + ms; performance.now() < end; await pause(200)) {
    try {
      if (await condition()) return true;
    } catch (error) {
      if (error instanceof Abandoned) throw error;
    }
  }
  return false;
}

export async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  if (!(await eventually(120_000, condition))) throw new Error(`timed out waiting for ${what}`);
}
