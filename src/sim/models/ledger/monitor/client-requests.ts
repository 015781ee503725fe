import type { Micros } from "../../../../core/base/units.ts";
import type { Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { OutgoingRequest } from "../../../../core/ledger/protocol/frames.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { observe } from "../../../engine/hook.ts";

export interface SentRequest {
  readonly bookie: BookieId;
  readonly request: OutgoingRequest;
  readonly timeout: Micros;
}

/** Sees a ledger client's requests from its own side. A response is undefined if none arrived. */
export interface ClientRequestObserver {
  sending?(sent: SentRequest): void;
  /** Called before the client handles the response. */
  receiving?(sent: SentRequest, response: BookieResponse | undefined): void;
  received?(sent: SentRequest, response: BookieResponse | undefined): void;
}

export function observeRequests({ bookies }: Ledgers, observers: readonly ClientRequestObserver[]): void {
  observe(bookies, "sendRequest", (call, bookie, request, timeout, onResponse) => {
    const sent = { bookie, request, timeout };
    for (const observer of observers) observer.sending?.(sent);
    call.before(onResponse, (response) => {
      for (const observer of observers) observer.receiving?.(sent, response);
    });
    call.after(onResponse, (response) => {
      for (const observer of observers) observer.received?.(sent, response);
    });
  });
}
