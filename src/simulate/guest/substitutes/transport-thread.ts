/** What pino-abstract-transport reads from `node:worker_threads` to receive the logger's configuration. */

type Listener = (message: unknown) => void;

let configuration: Promise<unknown> | undefined;

export const workerData: { workerData?: unknown } = {};

export const parentPort = {
  on: (_event: string, listener: Listener): void => void configuration?.then(listener),
  off: (): void => undefined,
};

/** Call it before a transport is built. */
export function enterTransport(options: unknown, firstMessage: Promise<unknown>): void {
  workerData.workerData = options;
  configuration = firstMessage;
}
