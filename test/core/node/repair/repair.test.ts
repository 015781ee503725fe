import { expect } from "chai";
import * as fc from "fast-check";
import { groupId, nodeId } from "#core/base/brand";
import { ByteReader } from "#core/base/bytes";
import { type Entry, emptyLogEnd, endOf, type LogEnd } from "#core/base/entry";
import { decodeFetch, readFrameHeader } from "#core/node/peers/peer-frame";
import { Repair } from "#core/node/repair/repair";
import { makeEntries } from "#soak/storage/log-script";

const group = groupId("g0");
const others = [nodeId("n1"), nodeId("n2")];

/** A log with one corrupt range, which is repaired only by complete chunks that chain. */
class HurtLog {
  readonly held: number[] = [];
  readonly pieces: number[] = [];
  readonly whole: readonly Entry[];
  readonly before: LogEnd;
  readonly after: LogEnd;
  readonly placed: Entry[] = [];
  readonly told: { first: number; last: number }[] = [];
  readonly asked: { to: string; first: number; last: number }[] = [];
  readonly repair: Repair;

  constructor(whole: readonly Entry[], first: number, last: number, bytesMax: number) {
    this.whole = whole;
    this.before = first === 0 ? emptyLogEnd : endOf(whole[first - 1] as Entry);
    this.after = endOf(whole[last] as Entry);
    const put = (entries: readonly Entry[], done: (error: undefined, placed: boolean) => void): void => {
      for (const entry of entries) expect(entry.chainCrc).to.equal(whole[entry.index]?.chainCrc);
      expect(entries[0]?.index).to.equal(this.front.index + 1);
      this.placed.push(...entries);
      this.pieces.push(entries.length);
      done(undefined, true);
    };
    this.repair = new Repair(
      {
        group,
        others,
        bytesMax,
        send: (to, frame) => {
          const reader = new ByteReader(frame, 0);
          readFrameHeader(reader);
          this.asked.push({ to, ...decodeFetch(reader) });
        },
        range: () =>
          this.front.index === this.after.index ? undefined : { before: this.front, after: this.after },
        repair: (entries, _upTo, done) => put(entries, done),
      },
      {
        written: () => undefined,
        repaired: (range) => {
          this.told.push(range);
          this.repair.requestCopies();
        },
        failed: (error) => {
          throw error;
        },
      },
    );
  }

  private get front(): LogEnd {
    const last = this.placed[this.placed.length - 1];
    return last === undefined ? this.before : endOf(last);
  }

  /** Answers the last request from a peer's log, `count` records at a time. */
  answer(log: readonly Entry[], count: number): void {
    const request = this.asked[this.asked.length - 1] as { first: number; last: number };
    const entries = log.slice(request.first, Math.min(request.last + 1, request.first + count));
    const before = log[request.first - 1];
    this.repair.received(before === undefined ? emptyLogEnd : endOf(before), entries);
    this.held.push(this.repair.heldBytes);
  }

  get mended(): boolean {
    return this.front.index === this.after.index;
  }
}

describe("repair", () => {
  const lengths = Array.from({ length: 400 }, (_, n) => (n * 37) % 300);
  const whole = makeEntries(emptyLogEnd, 3, lengths);

  it("of a range that fits in the buffer fetches each copy once", () => {
    const log = new HurtLog(whole, 10, 19, 100_000);
    log.repair.requestCopies();
    for (let turns = 0; !log.mended; turns++) {
      expect(turns).to.be.lessThan(20);
      log.answer(whole, 3);
    }
    expect(log.pieces).to.deep.equal([10]);
    expect(log.told).to.deep.equal([{ first: 10, last: 19 }]);
    expect(log.asked.filter(({ first }) => first === 10)).to.have.length(1);
  });

  it("continues from copies that its previous process requested", () => {
    const log = new HurtLog(whole, 10, 19, 100_000);
    log.repair.received(log.before, whole.slice(10, 13));
    log.repair.requestCopies();
    expect(log.asked.at(-1)).to.deep.equal({ to: "n1", first: 13, last: 19 });
    log.answer(whole, 7);
    expect(log.told).to.deep.equal([{ first: 10, last: 19 }]);
  });

  it("drops a duplicate of earlier copies without starting again", () => {
    const log = new HurtLog(whole, 10, 19, 100_000);
    log.repair.requestCopies();
    log.answer(whole, 3);
    log.repair.received(log.before, whole.slice(10, 13));
    expect(log.asked.at(-1)).to.include({ first: 13 });
    log.answer(whole, 7);
    expect(log.told).to.deep.equal([{ first: 10, last: 19 }]);
  });

  it("never exceeds its buffer limit, however large the range is", () => {
    for (const count of [1, 3, 7]) {
      const log = new HurtLog(whole, 1, 398, 4_000);
      log.repair.requestCopies();
      for (let turns = 0; !log.mended; turns++) {
        expect(turns).to.be.lessThan(2_000);
        log.answer(whole, count);
      }
      expect(Math.max(...log.held)).to.be.within(1_000, 4_000 + 400);
      expect(log.pieces.length).to.be.greaterThan(20);
      expect(log.told.every(({ first }) => first === 1)).to.equal(true);
      expect(log.told[log.told.length - 1]?.last).to.equal(398);
    }
  });

  it("continues with the peer whose copies fit, even if another peer has a different log there", () => {
    const common = whole.slice(0, 50);
    const stranger = [...common, ...makeEntries(endOf(common[49] as Entry), 2, lengths.slice(50), 1)];
    const log = new HurtLog(whole, 60, 139, 100_000);
    for (let ticks = 0; !log.mended; ticks++) {
      expect(ticks).to.be.lessThan(4);
      log.repair.requestCopies();
      for (let asked = 0; asked < log.asked.length && !log.mended;) {
        asked = log.asked.length;
        log.answer(log.asked[asked - 1]?.to === "n1" ? whole : stranger, 30);
      }
    }
  });

  it("writes nothing until copies have chained through the whole range, whichever peers they come from", async () => {
    const fork = 60;
    const common = whole.slice(0, fork);
    const stranger = [...common, ...makeEntries(endOf(common[fork - 1] as Entry), 3, lengths.slice(fork), 1)];
    const log = new HurtLog(whole, 50, 350, 4_000);
    log.repair.requestCopies();
    for (let turns = 0; turns < 600; turns++) {
      if (log.asked.length > 0 && log.asked[log.asked.length - 1]?.first === 351) break;
      log.answer(stranger, 5);
      expect(log.placed).to.deep.equal([]);
      log.repair.requestCopies();
    }
    // Mix copies from both logs. A chain that fits neither is restarted.
    await fc.assert(
      fc.property(fc.array(fc.boolean(), { minLength: 5, maxLength: 60 }), (mixed) => {
        const hurt = new HurtLog(whole, 50, 350, 4_000);
        hurt.repair.requestCopies();
        for (const strange of mixed) {
          if (hurt.mended) break;
          hurt.answer(strange ? stranger : whole, 25);
          hurt.repair.requestCopies();
        }
        for (let turns = 0; !hurt.mended; turns++) {
          expect(turns).to.be.lessThan(500);
          hurt.answer(whole, 25);
          hurt.repair.requestCopies();
        }
        expect(hurt.placed.map((entry) => entry.index)).to.deep.equal(
          Array.from({ length: 301 }, (_, n) => 50 + n),
        );
      }),
      { numRuns: 100 },
    );
  });
});
