import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { NameServer } from "../../../../core/name-server/name-server.ts";
import { difference } from "../model/difference.ts";
import type { Frame } from "../model/frames.ts";
import type { NameServerModel } from "../model/name-server.ts";
import { mismatch } from "../model/responses.ts";
import type { Expectation, MonitoredLink, RequestObserver, ServerModel } from "./link.ts";
import type { Fail } from "./violations.ts";

/** Compares one name server process with the model. */
export class NameServerMonitor implements ServerModel {
  readonly checker = "name-server-response";
  readonly fail: Fail;
  readonly clock: Clock;
  readonly model: NameServerModel;
  readonly requestsToClients: ReadonlyMap<number, RequestObserver> = new Map();
  private readonly service: NameServer;

  constructor(service: NameServer, model: NameServerModel, clock: Clock, fail: Fail) {
    this.model = model;
    this.service = service;
    this.clock = clock;
    this.fail = fail;
  }

  expect(link: MonitoredLink, request: Frame): Expectation {
    const expected = this.model.handle(link, request);
    if (request.code === requests.registerBroker) return { ...expected, hasAnyBody: true };
    return {
      // The checker `queue-outage` observes at the clients what these fields report.
      check: ({ fields, ...response }) => {
        const modelled = Object.entries(fields).filter(([name]) => !/^quorumlog(Missing|Unseen)/.test(name));
        return mismatch({ ...response, fields: Object.fromEntries(modelled) }, expected);
      },
      mayWait: () => false,
    };
  }

  refusesAll(): boolean {
    return false;
  }

  isBufferFull(): boolean {
    return false;
  }

  closed(link: MonitoredLink): void {
    this.model.closed(link);
  }

  handled(about: readonly string[]): void {
    const problem = difference("registered", this.service.counts, this.model.counts);
    if (problem !== undefined) this.fail(this.checker, about, problem);
  }
}
