import { setTimeout as pause } from "node:timers/promises";
import { StreamClient } from "#prod/stream/stream-client";
import { formatDlsn } from "#prod/stream/stream-input";

/** Each client keeps this many appends in flight. */
const lanes = 16;
const problemsMax = 20;

export interface StoredRecord {
  readonly text: string;
  readonly position: string;
}

/** Clients that append numbered records to several streams, and remember the position of each. */
export class StreamLoad {
  readonly problems: Set<string> = new Set();
  acknowledged = 0;
  /** Of one append. */
  longestMs = 0;
  private readonly streams: readonly string[];
  private readonly clients: readonly StreamClient[];
  /** By stream, client and record number. */
  private readonly positions: ReadonlyMap<string, string[][]>;
  private readonly loops: readonly Promise<void>[];
  private isFinished = false;

  constructor(namespace: string, streams: readonly string[], clients: number) {
    this.streams = streams;
    this.clients = Array.from({ length: clients }, () => new StreamClient({ namespace }));
    this.positions = new Map(streams.map((stream) => [stream, this.clients.map(() => [])]));
    this.loops = Array.from({ length: clients * lanes }, (_, lane) => this.loop(lane % clients));
  }

  private async loop(client: number): Promise<void> {
    while (!this.isFinished) {
      await this.append(client, this.streams[Math.floor(Math.random() * this.streams.length)] as string);
      await pause(Math.random() * 10);
    }
  }

  private async append(client: number, stream: string): Promise<void> {
    const positions = this.positions.get(stream)?.[client] as string[];
    const number = positions.push("no position") - 1;
    const startedAt = performance.now();
    try {
      positions[number] = formatDlsn(
        await (this.clients[client] as StreamClient).append(stream, `${client} ${number}`),
      );
      this.acknowledged += 1;
      this.longestMs = Math.max(this.longestMs, performance.now() - startedAt);
    } catch (error) {
      this.report(`an append failed: ${(error as Error).message}`);
    }
  }

  private report(problem: string): void {
    if (this.problems.size < problemsMax) this.problems.add(problem);
  }

  /** Every client appends one more record to every stream. */
  async writeToAll(): Promise<void> {
    await Promise.all(
      this.clients.flatMap((_, client) => this.streams.map((stream) => this.append(client, stream))),
    );
  }

  /** Checks that a stream has each client's records once, in order, and where they were acknowledged. */
  verify(reader: string, stream: string, records: readonly StoredRecord[]): void {
    const positions = this.positions.get(stream) ?? [];
    const next = positions.map(() => 0);
    for (const { text, position } of records) {
      const client = Number.parseInt(text, 10);
      const number = next[client] ?? 0;
      const [found, expected] = [
        `"${text}" at ${position}`,
        `"${client} ${number}" at ${positions[client]?.[number]}`,
      ];
      if (found !== expected) return this.report(`${reader} finds ${found} in ${stream}, not ${expected}`);
      next[client] = number + 1;
    }
    const { length } = positions.flat();
    if (records.length !== length)
      this.report(`${reader} finds ${records.length} of ${length} records in ${stream}`);
  }

  async finish(): Promise<void> {
    this.isFinished = true;
    await Promise.all(this.loops);
  }

  async close(): Promise<void> {
    await Promise.all([this.finish(), ...this.clients.map((client) => client.close())]);
  }
}
