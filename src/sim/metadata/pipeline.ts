import type { ByteWriter } from "../../core/base/bytes.ts";
import type { Task } from "../../core/base/task.ts";
import { wait } from "../../core/base/task.ts";
import { errors, operations } from "../../core/metadata/codes.ts";
import { pathWatch } from "../../core/metadata/records.ts";
import type { SessionClient, SessionResponse } from "./session-client.ts";
import type { WriteOrder } from "./write-order.ts";
import { putValue, readValue } from "./znodes.ts";

/** A client's own znode, which no other client writes or watches. */
export function ownPath(client: string): string {
  return `/own-${client}`;
}

export interface Pipeline {
  readonly name: string;
  readonly client: SessionClient;
  readonly order: WriteOrder;
  /** Makes the values of this pipeline differ from those of the client's other pipelines. */
  readonly tag: string;
  /** Receives each response as it arrives. */
  onResponse(response: SessionResponse): void;
}

/**
 * Sends read, write, read, write, read without waiting. The requests of a session take effect in their order, so each
 * read sees the write before it and not the write after it.
 */
export function* pipelined({ name, client, order, tag, onResponse }: Pipeline): Task<void> {
  const path = ownPath(name);
  const values = [`${tag}.1`, `${tag}.2`];
  const putRead = (w: ByteWriter): void => pathWatch.put(w, { path, watch: false });
  const check = (writesBefore: number, response: SessionResponse): void => {
    onResponse(response);
    if (response.err !== errors.ok)
      return order.fail("requests-work", `${name}: a read of ${path} failed with ${response.err}`);
    const writesSeen = values.indexOf(readValue(response.body).data) + 1;
    if (writesSeen === writesBefore) return;
    const text = `${name} pipelined a read of ${path} after ${writesBefore} of its writes, and it saw ${writesSeen}`;
    order.fail("session-requests-are-ordered", text);
  };
  yield* wait<void>((done) => {
    for (const [at, value] of values.entries()) {
      client.sendRequest(operations.getData, putRead, (response) => check(at, response));
      client.sendRequest(operations.setData, (w) => putValue(w, path, -1, value), onResponse);
    }
    client.sendRequest(operations.getData, putRead, (response) => {
      check(values.length, response);
      done(undefined, undefined);
    });
  });
}
