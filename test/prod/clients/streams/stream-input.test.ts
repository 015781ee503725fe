import { expect } from "chai";
import * as fc from "fast-check";
import { dlsnText, encodeDlsn } from "#core/stream/dlsn";
import { StreamFault } from "#core/stream/fault";
import { formatDlsn, parseDlsn } from "#prod/clients/streams/stream-input";

describe("a stream position as text", () => {
  it("is parsed back from our form and from both of DistributedLog's", async () => {
    const part = fc.maxSafeNat();
    await fc.assert(
      fc.property(part, part, part, (segment, entryId, slot) => {
        const dlsn = { segment, entryId, slot };
        for (const text of [formatDlsn(dlsn), `${formatDlsn(dlsn)}\r\n`, dlsnText(dlsn), encodeDlsn(dlsn)])
          expect(parseDlsn(text)).to.deep.equal(dlsn);
      }),
    );
    expect(formatDlsn({ segment: 3, entryId: 17, slot: 0 })).to.equal("3:17:0");
  });

  it("is refused if it is incomplete, negative or inexact", () => {
    const texts = [
      "",
      "1:2",
      "1:2:",
      "1:2:3:4",
      "-1:0:0",
      "1:0.5:0",
      "1:9007199254740993:0",
      "[object Object]",
    ];
    for (const text of [...texts, `AX${"/".repeat(32)}==`, undefined, 7])
      expect(() => parseDlsn(text as string), String(text)).to.throw(StreamFault, "allowed: a DLSN");
    expect(() => formatDlsn({ segment: 1 } as never)).to.throw(StreamFault);
  });
});
