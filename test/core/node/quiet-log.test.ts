import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import type { LogError } from "#core/base/errors";
import { TrimmedGroup } from "./trimmed-group.ts";

const retention = { ageMax: 8_000_000, interval: 100_000 };

/** The indexes in the first response to a tail that has any, or its error. */
function read(trimmed: TrimmedGroup, node: NodeId, from: number): number[] | LogError {
  let result: number[] | LogError | undefined;
  let next = from;
  const request = { from, entriesMax: 1_000, bytesMax: 1_000_000, wait: 0, linearizable: false };
  trimmed.groupOf(node).tail(request, (error, response) => {
    result = (error as LogError | undefined) ?? response.entries.map(({ index }) => index);
    next = response?.next ?? from;
  });
  trimmed.run(0.1);
  if (next > from && (result as number[]).length === 0) return read(trimmed, node, next);
  return result as number[] | LogError;
}

describe("a quiet log whose entries have all expired", () => {
  function expired() {
    const trimmed = new TrimmedGroup(4, 3, () => retention);
    const { nodes } = trimmed.cluster;
    expect(trimmed.append(10)).to.equal(10);
    const last = (read(trimmed, nodes[0], 0) as number[]).at(-1) as number;
    const check = (newer: number): void => {
      for (const node of nodes) {
        expect(read(trimmed, node, last + 1), `${node}, after the last entry`).to.have.length(newer);
        const missed = read(trimmed, node, last) as LogError;
        expect(missed.code, `${node}, before the last entry`).to.equal("index-below-start");
        expect(missed.firstIndex).to.be.greaterThan(last + 1);
      }
    };
    const restart = (): void => {
      for (const node of nodes) trimmed.cluster.crash(node, "power");
      for (const node of nodes) trimmed.cluster.start(node);
      trimmed.run(3);
    };
    return { trimmed, last, check, restart };
  }

  it("serves a reader that has missed nothing, and no other, also after restarts and new entries", () => {
    const { trimmed, last, check, restart } = expired();
    trimmed.run(20);
    check(0);
    restart();
    check(0);
    const [wiped] = trimmed.cluster.nodes;
    trimmed.cluster.crash(wiped, "power");
    trimmed.cluster.diskOf(wiped).tree.wipe();
    trimmed.cluster.start(wiped);
    trimmed.run(5);
    check(0);
    expect(trimmed.append(1)).to.equal(1);
    check(1);
    restart();
    check(1);
    trimmed.run(20);
    expect(read(trimmed, wiped, last + 1)).to.include({ code: "index-below-start" });
  });

  it("does so if the new entries arrived before the old ones expired", () => {
    const { trimmed, last, check } = expired();
    trimmed.run(5);
    expect(trimmed.append(1)).to.equal(1);
    for (let waited = 0; Array.isArray(read(trimmed, trimmed.cluster.nodes[0], last)) && waited < 200;)
      waited++;
    trimmed.run(0.5);
    check(1);
  });
});
