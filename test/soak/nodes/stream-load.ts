import { StreamClient } from "#prod/clients/streams/stream-client";
import { formatDlsn } from "#prod/clients/streams/stream-input";
import { Load } from "./load.ts";

/** Each client keeps this many appends in flight. */
const lanes = 16;
const problemsMax = 20;

export interface StoredRecord {
  readonly text: string;
  readonly position: string;
}

/** Clients that append numbered records to several streams, and remember the position of each. */
export class StreamLoad extends Load {
  private readonly wrong: string[] = [];
  private readonly streams: readonly string[];
  private readonly clients: readonly StreamClient[];
  /** By stream, client and record number. */
  private readonly positions: ReadonlyMap<string, string[][]>;

  constructor(namespace: string, streams: readonly string[], clients: number) {
    super();
    this.streams = streams;
    this.clients = Array.from({ length: clients }, () => new StreamClient({ namespace }));
    this.positions = new Map(streams.map((stream) => [stream, this.clients.map(() => [])]));
    const anyStream = (): string => streams[Math.floor(Math.random() * streams.length)] as string;
    const pace = { lanes: clients * lanes, pauseMs: () => Math.random() * 10 };
    this.start((lane) => this.append(lane % clients, anyStream()), pace);
  }

  private async append(client: number, stream: string): Promise<void> {
    const positions = this.positions.get(stream)?.[client] as string[];
    const number = positions.push("no position") - 1;
    positions[number] = formatDlsn(
      await (this.clients[client] as StreamClient).append(stream, `${client} ${number}`),
    );
  }

  /** The first few failed appends, and what `verify` found. */
  get problems(): readonly string[] {
    const failed = this.errors.map(({ message }) => `an append failed: ${message}`);
    return [...new Set([...failed, ...this.wrong])].slice(0, problemsMax);
  }

  /** Every client appends one more record to every stream. */
  async writeToAll(): Promise<void> {
    await Promise.all(
      this.clients.flatMap((_, client) =>
        this.streams.map((stream) => this.attempt(() => this.append(client, stream))),
      ),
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
      if (found !== expected) {
        this.wrong.push(`${reader} finds ${found} in ${stream}, not ${expected}`);
        return;
      }
      next[client] = number + 1;
    }
    const { length } = positions.flat();
    if (records.length !== length)
      this.wrong.push(`${reader} finds ${records.length} of ${length} records in ${stream}`);
  }

  async close(): Promise<void> {
    await Promise.all([this.stop(), ...this.clients.map((client) => client.close())]);
  }
}
