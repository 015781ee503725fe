import { type LegacyTables, legacyConfigOf } from "#core/broker/import/apache-config";
import { type ImportedState, LegacyImport } from "#core/broker/import/apache-import";
import { encodeMessage, joinProperties, withOffsets } from "#core/broker/protocol/message";
import type { LegacyLog } from "#core/broker/raft-log";
import type { Clock } from "#core/io/clock";

const host = { ip: "10.0.0.1", port: 10_911 };

interface Sent {
  readonly queue?: number;
  readonly properties?: { readonly [name: string]: string };
  readonly storedAt?: number;
  readonly sysFlag?: number;
  /** The queue offset, if it is not the next one in the queue. */
  readonly offset?: number;
}

/** A RocketMQ master that writes its commit log. */
export class OldMaster {
  readonly messages = new Map<number, Uint8Array>();
  /** Messages before this offset have expired. */
  kept = 0;
  end = 0;
  private readonly offsets = new Map<string, number>();

  /** @returns the message's commit log offset. */
  store(topic: string, text: string, sent: Sent = {}): number {
    const { queue = 0, properties = {}, storedAt = 1_000, sysFlag = 0 } = sent;
    const key = `${topic}@${queue}`;
    const offset = sent.offset ?? this.offsets.get(key) ?? 0;
    this.offsets.set(key, offset + 1);
    const message = encodeMessage({
      topic,
      queue,
      flag: 0,
      sysFlag,
      properties: joinProperties(Object.entries(properties)),
      body: new TextEncoder().encode(text),
      bornAt: storedAt,
      bornHost: host,
      storedAt,
      storeHost: host,
      reconsumed: 0,
    });
    const place = this.end;
    this.messages.set(place, withOffsets(message, offset, place));
    this.end += message.length;
    return place;
  }

  leave(tables: Partial<LegacyTables> = {}): ImportedState {
    const inheritance = new LegacyImport();
    for (const message of this.messages.values()) inheritance.add(message);
    const none = { topics: undefined, subscriptionGroup: undefined, consumerOffset: undefined };
    return inheritance.finish(legacyConfigOf({ ...none, delayOffset: undefined, ...tables }));
  }

  readonly log = (clock: Clock): LegacyLog => ({
    end: this.end,
    read: (place, done) => clock.soon(() => done(this.messages.get(place))),
    retainedFrom: () => this.kept,
  });
}

/** `topics.json`, last changed at the given time. */
export const topicsOf = (changedAt: number, ...names: readonly string[]): object => ({
  topicConfigTable: Object.fromEntries(
    names.map((name) => [name, { topicName: name, readQueueNums: 4, writeQueueNums: 4, perm: 6 }]),
  ),
  dataVersion: { timestamp: changedAt },
});
