import {
  type handleUnaryCall,
  Metadata,
  type ServerDuplexStream,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { StreamFault } from "../../../core/stream/fault.ts";
import {
  namespaceMismatch,
  type ProxyOutcome,
  type ProxyWrite,
} from "../../../core/stream/proxy-protocol.ts";
import { ProxySession } from "../../../core/stream/proxy-session.ts";
import type { WriteProxy } from "../../../core/stream/write-proxy.ts";
import {
  bytesOfResult,
  bytesOfWrite,
  deduplicationHeader,
  namespaceHeader,
  splitIntoMessages,
  type WriteResult,
} from "../../clients/streams/proxy-messages.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { guardCall } from "../../runtime/grpc/call-guard.ts";

/** Limits on a client's unacknowledged records. Beyond them, the proxy stops reading from it. */
const inFlightBytesMax = 16 * 1_024 * 1_024;
const inFlightRecordsMax = 50_000;

export type WriteCall = ServerDuplexStream<readonly ProxyWrite[], readonly WriteResult[]>;

export interface WriteCallOptions {
  readonly turns: Pick<Turns, "enter">;
  /** Receives the outcome and the size of each record. */
  count(outcome: ProxyOutcome, bytes: number): void;
  /** Receives an exception that ended the call. */
  report(error: unknown): void;
}

/** The methods of the service. @param serve receives each call for this namespace that carries records. */
export function streamsMethods(
  namespaceId: () => string | undefined,
  serve: (call: WriteCall) => void,
): UntypedServiceImplementation {
  const write = (call: WriteCall): void => {
    if (refuseOtherNamespace(call, namespaceId())) return;
    const headers = new Metadata();
    headers.set(deduplicationHeader, "1");
    call.sendMetadata(headers);
    serve(call);
  };
  const ping: handleUnaryCall<object, object> = (_call, respond) => respond(null, {});
  return { Write: write, WriteOnce: write, Ping: ping };
}

/** Writes the records of a call. Responses that are ready together share a message. */
export function serveWrites(call: WriteCall, proxy: WriteProxy, options: WriteCallOptions): void {
  const session = new ProxySession(proxy);
  new WriteStream(call, (write, respond) => session.receive(write, respond), options).start();
}

/** Ends a call that is meant for another namespace, before it reads any record. @returns whether it did. */
function refuseOtherNamespace(call: WriteCall, namespaceId: string | undefined): boolean {
  const details = namespaceMismatch(call.metadata.get(namespaceHeader)[0]?.toString(), namespaceId);
  if (details !== undefined) call.emit("error", { code: status.FAILED_PRECONDITION, details });
  return details !== undefined;
}

/** Rejects every record of a call with the given fault. */
export function refuseWrites(call: WriteCall, fault: StreamFault, options: WriteCallOptions): void {
  new WriteStream(call, (_write, respond) => respond({ fault }), options).start();
}

/** Accepts records only while few are in flight and the client is reading its responses. */
class WriteStream {
  private readonly call: WriteCall;
  private readonly receive: ProxySession["receive"];
  private readonly options: WriteCallOptions;
  /**
   * The current message, which may hold more records than the in-flight limit, and the index of its next
   * record.
   */
  private message: readonly ProxyWrite[] = [];
  private next = 0;
  /** Records accepted whose responses have not been written yet. */
  private inFlight = 0;
  private inFlightBytes = 0;
  private responses: WriteResult[] = [];
  private completedBytes = 0;
  private isBlocked = false;
  private isEnding = false;
  private isClosed = false;

  constructor(call: WriteCall, receive: ProxySession["receive"], options: WriteCallOptions) {
    this.call = call;
    this.receive = receive;
    this.options = options;
  }

  start(): void {
    const { call } = this;
    call.on("data", (message: readonly ProxyWrite[]) => {
      this.message = message;
      this.next = 0;
      this.step();
    });
    call.on("drain", () => {
      this.isBlocked = false;
      this.step();
    });
    call.on("end", () => {
      this.isEnding = true;
      this.step();
    });
    for (const event of ["cancelled", "error"])
      call.on(event, () => {
        this.isClosed = true;
      });
  }

  private step(): void {
    // The client has abandoned these records, and may have written others since.
    if (this.isClosed) return;
    const run = (): void => {
      this.options.turns.enter();
      this.flush();
      this.take();
    };
    const fail = ({ message }: Error): void =>
      void this.call.emit("error", { code: status.UNKNOWN, details: message });
    guardCall(run, fail, this.options.report);
  }

  private flush(): void {
    for (const message of splitIntoMessages(this.responses, bytesOfResult))
      if (!this.call.write(message)) this.isBlocked = true;
    this.inFlight -= this.responses.length;
    this.inFlightBytes -= this.completedBytes;
    this.responses = [];
    this.completedBytes = 0;
  }

  private get isFull(): boolean {
    return this.isBlocked || this.inFlight >= inFlightRecordsMax || this.inFlightBytes >= inFlightBytesMax;
  }

  private take(): void {
    while (this.next < this.message.length && !this.isFull)
      this.begin(this.message[this.next++] as ProxyWrite);
    if (this.isFull) return void this.call.pause();
    this.message = [];
    if (!this.isEnding) return void this.call.resume();
    if (this.inFlight > 0) return;
    this.isClosed = true;
    this.call.end();
  }

  private begin(write: ProxyWrite): void {
    const bytes = bytesOfWrite(write);
    const { id } = write;
    const { length } = write.payload;
    this.inFlight += 1;
    this.inFlightBytes += bytes;
    this.receive(write, (outcome) => {
      this.options.count(outcome, length);
      this.completedBytes += bytes;
      if (this.responses.push({ id, outcome }) === 1) setImmediate(() => this.step());
    });
  }
}
