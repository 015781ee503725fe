import { expect } from "chai";
import { textOf } from "./files.ts";

describe("e2e: the systemd units in deploy", () => {
  for (const unit of ["quorumlog.service", "quorumlog@.service", "quorumlog-backup@.service"])
    it(`confine ${unit} without denying what Node.js needs`, () => {
      const text = textOf(`systemd/${unit}`);
      expect(text).to.match(/^CapabilityBoundingSet=$/m);
      expect(text).to.match(/^SystemCallFilter=@system-service .*@pkey/m);
      expect(text).to.match(/^RestrictAddressFamilies=.*AF_UNIX/m);
      expect(text).not.to.match(/^(MemoryDenyWriteExecute|ProcSubset)=/m);
    });
});
