import { expect } from "chai";
import { recordings } from "./support/recordings.ts";
import { replay } from "./support/replay.ts";

describe("frames that ZooKeeper 3.8.0 exchanged with its clients", () => {
  for (const name of recordings)
    it(`${name}: every response has the same bytes, except for ids and times`, () => {
      expect(replay(name)).to.deep.equal([]);
    });
});
