import type { NodeId } from "../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../core/base/units.ts";
import type { FaultEvent, TraceEvent, TraceKind } from "../../core/io/trace.ts";
import { duplicateProcessFaults } from "../faults/fault-controls.ts";
import { holdFaults } from "../world/steps.ts";
import type { Checker } from "./checker.ts";
import { addressFaults } from "./reused-addresses.ts";

/**
 * How long two nodes may stay disconnected after a silent fault ends: a dial in flight hangs until the
 * network timeout, and the next one waits for the longest reconnect delay.
 */
const redialAfterSilence: Micros = 3 * second + 1_500 * millisecond;
/** The same if the peer was notified: only the reconnect delay remains. */
const redialAfterReset: Micros = 1_500 * millisecond;

/**
 * Matches the two ends of a faulty link: `n0>n1#7`, `n0>n1/peer-control#7`, or for a clog `n0>n1 until 12`.
 */
const linkPattern = /^([^>]+)>([^/# ]+)(?: until (\d+))?/;

/**
 * Link faults, and how long each may keep the two ends disconnected. A lost or late frame has no lasting
 * effect.
 */
const linkFaults: ReadonlyMap<string, Micros> = new Map([
  ["refuse", redialAfterReset],
  ["reset", redialAfterReset],
  ["half-open", redialAfterSilence],
  ["clog", redialAfterReset],
  ["clog-bulk", redialAfterReset],
  ["clog-control", redialAfterReset],
]);

/**
 * Tracks the faults that keep nodes from communicating or responding in time: network faults, stopped or
 * paused nodes, and slow disks. It checks nothing. Checkers with a time limit ask it whether two nodes were
 * free of faults.
 */
export class ActiveFaults implements Checker {
  readonly name = "troubles";
  readonly kinds: readonly TraceKind[] = ["fault"];
  /** The end of the clients' latest idle period. */
  idleUntil: Micros = 0;
  /**
   * Until when the last fault of a node, or of a pair (`n0 n1`), may have an effect. Infinity while it lasts.
   */
  private readonly until = new Map<string, Micros>();
  private readonly paused = new Set<string>();
  private readonly slow = new Set<string>();
  private readonly down = new Map<string, Micros>();
  /** Nodes whose id two processes use. A message for one may reach the other. */
  private readonly duplicated = new Set<string>();
  /** Nodes whose address leads to another server. */
  private readonly displaced = new Set<string>();
  /** By process: when each of its held steps began. */
  private readonly holds = new Map<string, Micros[]>();
  /** Active partitions, by pair. */
  private readonly cuts = new Map<string, number>();
  /** When a frame was last lost, by pair. */
  private readonly lost = new Map<string, Micros>();

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") this.note(event, at);
  }

  /** Since when no fault has affected either node or the link between them. Infinity while one does. */
  quietSince(one: NodeId, other: NodeId): Micros {
    return Math.max(this.quietAt(one), this.quietAt(other), this.quietBetween(one, other));
  }

  /** Like `quietSince`, for any number of processes and all links between them. */
  faultFreeSince(processes: readonly string[]): Micros {
    let since = 0;
    for (const [at, one] of processes.entries()) {
      since = Math.max(since, this.quietAt(one));
      for (const other of processes.slice(at + 1)) since = Math.max(since, this.quietBetween(one, other));
    }
    return since;
  }

  /** When the last frame between the two was lost. */
  lostAt(one: NodeId, other: NodeId): Micros {
    return this.lost.get(pairOf(one, other)) ?? Number.NEGATIVE_INFINITY;
  }

  isDown(node: NodeId): boolean {
    return this.down.has(node);
  }

  private quietAt(node: string): Micros {
    if (this.holds.get(node)?.[0] !== undefined) return Number.POSITIVE_INFINITY;
    if ([this.down, this.paused, this.slow, this.duplicated, this.displaced].some((those) => those.has(node)))
      return Number.POSITIVE_INFINITY;
    return this.until.get(node) ?? Number.NEGATIVE_INFINITY;
  }

  /** Like `quietSince`, but only for the link. */
  quietBetween(one: string, other: string): Micros {
    const pair = pairOf(one, other);
    if ((this.cuts.get(pair) ?? 0) > 0) return Number.POSITIVE_INFINITY;
    return this.until.get(pair) ?? Number.NEGATIVE_INFINITY;
  }

  private note({ node, fault, detail }: FaultEvent, at: Micros): void {
    switch (fault) {
      case "crash":
        // A machine without power does not respond to dials, so peers that dial it notice its restart late.
        this.down.set(node, detail === "power" ? redialAfterSilence : redialAfterReset);
        // A crash ends a pause.
        this.paused.delete(node);
        return;
      case "restart":
        this.extendUntil(node, at + (this.down.get(node) ?? 0));
        this.down.delete(node);
        return;
      case "pause":
        this.paused.add(node);
        return;
      case "resume":
        this.paused.delete(node);
        return this.extendUntil(node, at + redialAfterReset);
      case "slow-disk":
        if (Number(detail) > 1) this.slow.add(node);
        else if (this.slow.delete(node)) this.extendUntil(node, at + second);
        return;
      case holdFaults.begins:
        this.holds.set(node, [...(this.holds.get(node) ?? []), at]);
        return;
      case holdFaults.ends: {
        // Timeouts and backoff grow with the length of the hold.
        const heldFor = at - (this.holds.get(node)?.pop() ?? at);
        return this.extendUntil(node, at + Math.min(2 * heldFor, redialAfterSilence));
      }
      case "request-lost":
      case "request-delayed":
        return this.extendUntil(
          node,
          Math.max(at, Number(linkPattern.exec(detail)?.[3] ?? 0)) + redialAfterSilence,
        );
      case "hung-disk":
        return this.extendUntil(node, Number(detail.replace("until ", "")) + second);
      case "lull":
        this.idleUntil = Math.max(this.idleUntil, Number(detail.replace("until ", "")));
        return;
      case "client-pause":
      case "blocking-handler":
        return this.extendUntil(node, at + Number(detail.split(" ")[1]) + redialAfterReset);
      case "stalled-disk":
        return this.extendUntil(node, at + second);
      case duplicateProcessFaults.begins:
        this.duplicated.add(node);
        return;
      case duplicateProcessFaults.ends:
        this.duplicated.delete(node);
        return this.extendUntil(node, at + redialAfterSilence);
      case addressFaults.begins:
        this.displaced.add(node);
        return;
      case addressFaults.ends:
        this.displaced.delete(node);
        return this.extendUntil(node, at + redialAfterSilence);
      case "cut":
        return this.eachPair(detail, (pair) => this.cuts.set(pair, (this.cuts.get(pair) ?? 0) + 1));
      case "heal":
        return this.healed(detail, at);
      default:
        return this.onLink(fault, detail, at);
    }
  }

  private onLink(fault: string, detail: string, at: Micros): void {
    if (fault !== "loss" && !linkFaults.has(fault)) return;
    const [, from, to, until] = linkPattern.exec(detail) ?? [];
    if (from === undefined || to === undefined) return;
    const pair = pairOf(from, to);
    if (fault === "loss") this.lost.set(pair, at);
    else this.extendUntil(pair, Math.max(at, Number(until ?? 0)) + (linkFaults.get(fault) ?? 0));
  }

  /** `n0>n1,n1>n0`: each direction that was blocked. */
  private healed(detail: string, at: Micros): void {
    for (const direction of detail.split(",")) {
      const [from = "", to = ""] = direction.split(">");
      const pair = pairOf(from, to);
      this.cuts.set(pair, Math.max(0, (this.cuts.get(pair) ?? 0) - 1));
      this.extendUntil(pair, at + redialAfterSilence);
    }
  }

  /** `n0,n1>n2`: every direction from one side to the other. */
  private eachPair(detail: string, act: (pair: string) => void): void {
    const [from = "", to = ""] = detail.split(">");
    for (const a of from.split(",")) for (const b of to.split(",")) if (a !== b) act(pairOf(a, b));
  }

  private extendUntil(key: string, until: Micros): void {
    this.until.set(key, Math.max(until, this.until.get(key) ?? until));
  }
}

function pairOf(one: string, other: string): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`;
}
