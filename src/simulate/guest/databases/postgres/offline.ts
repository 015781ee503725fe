import type { QueryResult } from "../../protocol.ts";
import { DirectSession } from "./direct-session.ts";
import { describeFailure, type Link } from "./link.ts";
import type { Instant, PostgresPlan } from "./protocol.ts";

/** The only session before or after a run. Nothing else can happen, so its clock jumps to each timer. */
export class OfflineSession {
  readonly session: DirectSession;
  private readonly link: Link;

  constructor(link: Link, plan: PostgresPlan) {
    let now: Instant = link.ports.now();
    link.ports = { ...link.ports, now: () => now, failed: () => undefined };
    this.link = link;
    this.session = new DirectSession(link, plan, (at, act) => {
      now = { monotonic: at, wall: now.wall + at - now.monotonic };
      act();
    });
  }

  query(sql: string, parameters: readonly unknown[] = []): QueryResult {
    let result: QueryResult = { error: { message: "The statement would wait forever." } };
    this.session.query(sql, parameters, (answer) => {
      result = answer;
    });
    const { failure } = this.link;
    return failure === undefined ? result : { error: { message: describeFailure(failure) } };
  }
}
