import type { Appended, ClientResponse } from "../commitlog/protocol.ts";
import type { Ticket } from "../io/delay-window.ts";
import type { AppendCall } from "./append-queue.ts";
import type { ClientEffect, Turn } from "./client-event.ts";
import type { NodeLink, Waiter } from "./link.ts";

/** The callbacks of the appender that sent a frame. */
export interface FrameOwner {
  onFrameResponse(frame: AppendFrame, response: ClientResponse, link: NodeLink, turn: Turn): void;
  frameLost(frame: AppendFrame, turn: Turn): void;
}

/** One append request: one attempt for each of its calls. */
export class AppendFrame implements Waiter {
  private readonly owner: FrameOwner;
  /** Unique within the client. */
  readonly number: number;
  /** 0 outside a session. */
  readonly session: number;
  /** The sequence of the first body; 0 outside a session. */
  readonly firstSequence: number;
  /** The queue position of the first call. */
  readonly position: number;
  readonly calls: readonly AppendCall[];
  readonly entries: number;
  readonly ticket: Ticket;
  /** Its calls will be resent anyway, so a rejection of this attempt can be ignored. */
  superseded = false;

  constructor(
    owner: FrameOwner,
    content: {
      readonly number: number;
      readonly session: number;
      readonly position: number;
      readonly calls: readonly AppendCall[];
      readonly entries: number;
      readonly ticket: Ticket;
    },
  ) {
    this.owner = owner;
    this.number = content.number;
    this.session = content.session;
    this.position = content.position;
    this.calls = content.calls;
    this.entries = content.entries;
    this.ticket = content.ticket;
    this.firstSequence = content.calls[0]?.sequence ?? 0;
  }

  /**
   * Visits the calls for which this attempt still counts, each with the offset of its first body in the frame.
   * Excludes calls that have finished or moved to another session.
   */
  forEachCurrent(visit: (call: AppendCall, offset: number) => void): void {
    let offset = 0;
    for (const call of this.calls) {
      const sequence = this.session === 0 ? 0 : this.firstSequence + offset;
      if (call.state !== "gone" && call.sequence === sequence) visit(call, offset);
      offset += call.bodies.length;
    }
  }

  onResponse(response: ClientResponse, link: NodeLink, turn: Turn): void {
    this.owner.onFrameResponse(this, response, link, turn);
  }

  lost(_link: NodeLink, turn: Turn): void {
    this.owner.frameLost(this, turn);
  }
}

/** The entries in a response: body i of the frame is at `indexes[i]`, in term `terms[i]`. */
export interface AssignedIndexes {
  readonly indexes: readonly number[];
  readonly terms: readonly number[];
  readonly outcomes: Appended["outcomes"];
}

/** The result of one call. */
export interface Result extends Pick<Appended, "outcomes"> {
  /** The term of its last entry. */
  readonly term: number;
  readonly indexes: readonly number[];
}

/** The result of the call whose entries start at offset `start` of the frame. */
export function resultOf(
  { call, bodies }: AppendCall,
  { indexes, terms, outcomes }: AssignedIndexes,
  start: number,
): ClientEffect {
  const end = start + bodies.length;
  const term = terms[end - 1] as number;
  const result = { type: "appended", call, term, indexes: indexes.slice(start, end) } as const;
  return outcomes === undefined ? result : { ...result, outcomes: outcomes.slice(start, end) };
}

/** @returns undefined unless the response has exactly one index for each of the frame's entries. */
export function assignedIndexesOf(response: ClientResponse, entries: number): AssignedIndexes | undefined {
  if (response.type !== "appended") return undefined;
  const indexes: number[] = [];
  const terms: number[] = [];
  for (const run of response.runs) {
    if (run.count > entries - indexes.length) return undefined;
    for (let i = 0; i < run.count; i++) {
      indexes.push(run.first + i);
      terms.push(run.term);
    }
  }
  const { outcomes } = response;
  if (indexes.length !== entries || (outcomes !== undefined && outcomes.length !== entries)) return undefined;
  return { indexes, terms, outcomes };
}
