import { createHash } from "node:crypto";
import { expect } from "chai";
import { md5 } from "#core/base/md5";

describe("md5", () => {
  it("agrees with OpenSSL at every length across three blocks", () => {
    for (let length = 0; length <= 192; length++) {
      const bytes = new Uint8Array(length).map((_, at) => at * 37 + length);
      expect(Buffer.from(md5(bytes)), `${length} bytes`).to.deep.equal(
        createHash("md5").update(bytes).digest(),
      );
    }
  });
});
