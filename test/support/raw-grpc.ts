import type { Client } from "@grpc/grpc-js";

export interface RawResult {
  readonly messages: readonly Buffer[];
  readonly code: number;
  /** The trailer `quorumlog-code`. */
  readonly fault: string | undefined;
}

/** Sends encoded messages to a method of any kind, half-closes, and waits for the call's status. */
export function rawCall(client: Client, path: string, requests: readonly Uint8Array[]): Promise<RawResult> {
  const call = client.makeBidiStreamRequest<Uint8Array, Buffer>(
    path,
    (bytes) => Buffer.from(bytes),
    (bytes) => bytes,
  );
  const messages: Buffer[] = [];
  for (const request of requests) call.write(request);
  call.end();
  call.on("data", (message: Buffer) => messages.push(message)).on("error", () => undefined);
  return new Promise((resolve) => {
    call.on("status", ({ code, metadata }) => {
      const fault = metadata.get("quorumlog-code")[0]?.toString();
      // Messages that the stream has buffered are delivered first.
      setImmediate(() => resolve({ messages, code, fault }));
    });
  });
}
