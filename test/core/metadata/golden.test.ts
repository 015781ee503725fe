import { expect } from "chai";
import { recordings } from "./support/recordings.ts";
import { replay } from "./support/replay.ts";

/** The steps of 3.8.0's recordings at which 3.9 differs. The recording `version-differences` has 3.9's responses. */
const changedIn39: { readonly [recording: string]: readonly string[] } = {
  acl: ["exists needs no permission"],
  multi: ["create, create2, createContainer, createTTL, setData, check, delete"],
};

describe("frames that ZooKeeper 3.8.0 and 3.9.3 exchanged with their clients", () => {
  for (const name of recordings)
    it(`${name}: every response has the same bytes, except for ids and times`, () => {
      const differences = replay(name);
      const notes = differences.map(({ note }) => note);
      expect(notes, JSON.stringify(differences)).to.deep.equal(changedIn39[name] ?? []);
    });
});
