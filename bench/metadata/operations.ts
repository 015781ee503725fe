import type { ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { errors, operations } from "#core/metadata/codes";
import {
  createRequest,
  multiEnd,
  multiHeader,
  pathVersion,
  pathWatch,
  setDataRequest,
} from "#core/metadata/records";
import { PlainClient } from "./plain-client.ts";

const root = "/bench";
/** Reads and writes cycle through this many znodes. */
const nodes = 1_000;
const timeOut = 40_000;

export const operationNames = ["get", "set", "create", "multi"] as const;
export type BenchOperation = (typeof operationNames)[number];

/** A connection that sends the same kind of request repeatedly. */
export class LoadClient {
  private readonly client: PlainClient;
  private count = 0;
  /** Prefix of the znodes that this connection creates, unique among connections. */
  private readonly name = Math.trunc(performance.now());

  private constructor(client: PlainClient) {
    this.client = client;
  }

  /** Connects, and creates the znodes if they do not exist yet. */
  static async open(port: number, data: Uint8Array): Promise<LoadClient> {
    const { client } = await PlainClient.connect({ port, timeOut });
    const loadClient = new LoadClient(client);
    // Keep the session alive while the other system is being measured.
    const alive = setInterval(
      () =>
        client.request(
          operations.ping,
          () => undefined,
          () => undefined,
        ),
      timeOut / 4,
    );
    void client.ended.then(() => clearInterval(alive));
    const paths = [root, ...Array.from({ length: nodes }, (_, at) => `${root}/n${at}`)];
    const create = (path: string): Promise<void> =>
      loadClient.request(
        operations.create,
        (w) => createRequest.put(w, { path, data, acl: openAcl, flags: 0 }),
        errors.nodeExists,
      );
    await Promise.all(paths.map(create));
    return loadClient;
  }

  private request(
    type: number,
    put: (w: ByteWriter) => void,
    toleratedError: number = errors.ok,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      this.client.request(type, put, (reply) => {
        if (reply?.err === errors.ok || reply?.err === toleratedError) resolve();
        else reject(new Error(reply === undefined ? "the connection closed" : `error ${reply.err}`));
      });
    });
  }

  run(operation: BenchOperation, data: Uint8Array): Promise<void> {
    this.count += 1;
    const path = `${root}/n${this.count % nodes}`;
    switch (operation) {
      case "get":
        return this.request(operations.getData, (w) => pathWatch.put(w, { path, watch: false }));
      case "set":
        return this.request(operations.setData, (w) => setDataRequest.put(w, { path, data, version: -1 }));
      case "create": {
        const created = `${root}/${this.name}-${this.count}`;
        return this.request(operations.create, (w) =>
          createRequest.put(w, { path: created, data, acl: openAcl, flags: 0 }),
        );
      }
      case "multi":
        return this.request(operations.multi, (w) => {
          multiHeader.put(w, { type: operations.check, done: false, err: -1 });
          pathVersion.put(w, { path: root, version: 0 });
          for (const one of [path, `${root}/n${(this.count + 1) % nodes}`]) {
            multiHeader.put(w, { type: operations.setData, done: false, err: -1 });
            setDataRequest.put(w, { path: one, data, version: -1 });
          }
          multiHeader.put(w, multiEnd);
        });
    }
  }

  close(): Promise<void> {
    return this.client.disconnect();
  }
}
