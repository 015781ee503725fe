import { expect } from "chai";
import * as fc from "fast-check";
import { requests } from "#core/broker/protocol/codes";
import { encodeBatch, encodeJob, jobOf } from "#core/queue/job-format";
import { InProcessBroker } from "../broker/support/own-broker.ts";

const text = fc.string({ unit: "grapheme", minLength: 1, maxLength: 8 });
const job = fc.record({
  data: fc.uint8Array({ maxLength: 40 }),
  key: fc.option(text, { nil: undefined }),
  headers: fc.dictionary(
    fc.oneof(
      text.map((name) => `x${name}`),
      fc.constantFrom("TAGS", "__proto__"),
    ),
    fc.oneof(text, fc.constant("")),
    { maxKeys: 3 },
  ),
});

describe("a job", () => {
  it("keeps its id, data, key and headers in a batch that a broker stores", async () => {
    await fc.assert(
      fc.property(fc.array(job, { minLength: 1, maxLength: 5 }), (jobs) => {
        const broker = new InProcessBroker();
        const body = encodeBatch(jobs.map((one, at) => encodeJob(`id${at}`, one)));
        expect(broker.ask(requests.sendBatch, { b: "t", c: "TBW102", e: "0" }, body).code).to.equal(0);
        const stored = broker.pull("t").map((message) => jobOf(message));
        expect(
          stored.map(({ id, key, headers, message }) => [
            id,
            key,
            Object.entries(headers),
            [...message.body],
          ]),
        ).to.deep.equal(
          jobs.map(({ key, headers, data }, at) => [`id${at}`, key, Object.entries(headers), [...data]]),
        );
      }),
      { numRuns: 30 },
    );
  });
});
