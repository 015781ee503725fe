import { expect } from "chai";
import { recordings } from "./support/recordings.ts";
import { replay } from "./support/replay.ts";

/** The steps of 3.8.0's recordings at which 3.9 differs. The recording `version-differences` has 3.9's responses. */
const changedIn39: { readonly [recording: string]: readonly string[] } = {
  acl: ["exists needs no permission"],
  multi: ["create, create2, createContainer, createTTL, setData, check, delete"],
};

/** The step at which ZooKeeper grants a resumed session another timeout, and the timeout that it keeps here. */
const keptTimeouts: { readonly [recording: string]: { note: string; timeoutMs: number } } = {
  auth: { note: "resume the session after the refusal", timeoutMs: 10_000 },
  "connect-resume": { note: "resume after the connection broke, other timeOut", timeoutMs: 4_000 },
};

describe("frames that ZooKeeper 3.8.0 and 3.9.3 exchanged with their clients", () => {
  for (const name of recordings)
    it(`${name}: every response has the same bytes, except for ids, times and kept timeouts`, () => {
      const differences = [...replay(name)];
      const kept = keptTimeouts[name];
      if (kept !== undefined) {
        const [{ note, expected, got }] = differences.splice(0, 1);
        const timeOut = kept.timeoutMs.toString(16).padStart(8, "0");
        expect([note, got]).to.deep.equal([kept.note, expected.slice(0, 8) + timeOut + expected.slice(16)]);
      }
      const notes = differences.map(({ note }) => note);
      expect(notes, JSON.stringify(differences)).to.deep.equal(changedIn39[name] ?? []);
    });
});
