import { expect } from "chai";
import { MetadataFault } from "#core/io/metadata";
import { streamFaultOf } from "#core/stream/fault";

describe("a stream fault", () => {
  it("reports that no metadata server is reachable, not which znode was requested", () => {
    const lost = new MetadataFault("connection-lost", "/ns/orders/<default>/lock/member_127.0.0.1%3A4182_");
    const fault = streamFaultOf("orders", lost);
    expect(fault).to.include({
      code: "unavailable",
      message: "stream orders: no metadata server is reachable",
    });
    expect(fault.cause).to.equal(lost);
  });
});
