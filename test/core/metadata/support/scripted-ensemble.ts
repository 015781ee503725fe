import { millisecond } from "#core/base/units";
import { MetadataState } from "#core/metadata/state";
import { FakeClock } from "./fake-clock.ts";
import { RawClient, serverOn } from "./own-log.ts";
import { TestClient } from "./test-client.ts";

export const timeoutMs = 10_000;

/**
 * Servers on one log, of which the first leads. A test can hold back what a server appends, and stop it from
 * applying entries. All times are in milliseconds since the start.
 */
export class ScriptedEnsemble {
  readonly clock = new FakeClock(1_700_000_000_000);
  readonly startedAt = this.clock.monotonic();
  readonly bodies = [];
  /** The state after the last committed entry. */
  readonly committed = new MetadataState();
  readonly members;
  onCommit;
  leader;
  term = 1;
  /** The number of entries of earlier terms. */
  termStart = 0;

  /** @param ticksMs by member; the default tick if absent. */
  constructor(size, ticksMs = []) {
    this.members = Array.from({ length: size }, (_, at) => ({
      tick: (ticksMs[at] ?? 2_000) * millisecond,
      state: new MetadataState(),
      appliedCount: 0,
      isApplying: true,
      isHolding: false,
      held: [],
      term: 1,
      /** Set while a former leader has not noticed its successor. */
      deposedAt: undefined,
    }));
    this.leader = this.members[0];
    for (const member of this.members) this.start(member);
  }

  start(member) {
    const log = { state: () => member.state, of: () => this.logOf(member) };
    member.server = serverOn(log, this.clock, {
      serverId: this.members.indexOf(member) + 1,
      tick: member.tick,
    }).server;
  }

  /** The new process has the member's state, as if from a snapshot. */
  restart(member) {
    member.server.stop();
    this.start(member);
  }

  logOf(member) {
    const ensemble = this;
    const { clock } = this;
    const soon = (action) => clock.at(clock.monotonic() + millisecond, action);
    return {
      get leads() {
        return ensemble.leader === member || member.deposedAt !== undefined;
      },
      get term() {
        return member.term;
      },
      get confirmedAt() {
        if (member.deposedAt !== undefined) return member.deposedAt;
        // As in `LocalGroup`, a leader first applies the entries of its predecessors.
        const isCurrent = member.isApplying && member.appliedCount >= ensemble.termStart;
        return this.leads && isCurrent ? clock.monotonic() : Number.NEGATIVE_INFINITY;
      },
      hasLeader: true,
      isMember: true,
      ageOf: () => 0,
      pendingCommands: () => [],
      requireFormat: () => true,
      append: (body) => {
        member.held.push(body);
        soon(() => member.isHolding || this.release(member));
      },
      propose: (body) => {
        const { term } = member;
        soon(() => term === this.term && this.leader === member && this.commit(body));
      },
    };
  }

  get nowMs() {
    return (this.clock.monotonic() - this.startedAt) / millisecond;
  }

  runUntil(timeMs) {
    this.clock.pass((timeMs - this.nowMs) * millisecond);
  }

  /** Commits the oldest entry that the member holds back. */
  release(member) {
    if (member.held.length > 0) this.commit(member.held.shift());
  }

  /** Commits the newest one instead, as happens when the earlier ones have timed out but are still on their way. */
  overtake(member) {
    if (member.held.length > 0) this.commit(member.held.pop());
  }

  commit(body) {
    this.committed.apply({ index: this.bodies.length, term: 1, body });
    this.bodies.push(body);
    this.onCommit?.();
    this.apply();
  }

  apply() {
    for (const member of this.members)
      while (member.isApplying && member.appliedCount < this.bodies.length) {
        member.state.apply({ index: member.appliedCount, term: 1, body: this.bodies[member.appliedCount] });
        member.appliedCount += 1;
      }
  }

  /** A predecessor that is cut off goes on as a leader, with its last confirmation, until it reconnects. */
  elect(member, { cutsOff = false } = {}) {
    const predecessor = this.leader;
    if (cutsOff && predecessor !== member && predecessor.isApplying) {
      predecessor.deposedAt = this.clock.monotonic();
      this.cutOff(predecessor);
    }
    this.leader = member;
    this.term += 1;
    this.termStart = this.bodies.length;
    member.term = this.term;
    member.deposedAt = undefined;
  }

  cutOff(member) {
    member.isHolding = true;
    member.isApplying = false;
  }

  reconnect(member) {
    Object.assign(member, { isHolding: false, isApplying: true, deposedAt: undefined });
    this.apply();
    while (member.held.length > 0) this.release(member);
  }

  connect({ server }, session, requestedMs = timeoutMs) {
    const client = new TestClient(new RawClient(server, this.clock));
    client.greet(requestedMs, session);
    return client;
  }
}
