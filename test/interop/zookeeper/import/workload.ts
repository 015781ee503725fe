import seedrandom from "seedrandom";
import type { PlainClient } from "#bench/metadata/plain-client";
import type { ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { createFlags, operations } from "#core/metadata/codes";
import * as records from "#core/metadata/records";
import { connectAsSuper } from "../../../e2e/support/znodes.ts";

interface Request {
  readonly type: number;
  put(w: ByteWriter): void;
}

/** Sends random writes of every kind, many of which fail, from sessions that come and go. */
export class Workload {
  /** While this is false, every znode has the open ACL. */
  variesAcls = false;
  private readonly random: () => number;

  constructor(seed: string) {
    this.random = seedrandom(seed);
  }

  private below(count: number): number {
    return Math.floor(this.random() * count);
  }

  private pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  /** The requests are pipelined, so that the server is busy while it writes a snapshot. */
  async run(port: number, requests: number): Promise<void> {
    const { client } = await connectAsSuper(port);
    await this.send(client, requests);
    await client.call(operations.closeSession, () => undefined);
  }

  async send(client: PlainClient, requests: number): Promise<void> {
    const all = Array.from({ length: requests }, () =>
      this.below(5) === 0 ? this.multi() : this.single(true),
    );
    await Promise.all(all.map(({ type, put }) => client.call(type, put)));
  }

  private multi(): Request {
    const parts = Array.from({ length: this.below(4) }, () => this.single(false));
    const put = (w: ByteWriter): void => {
      for (const part of parts) {
        records.multiHeader.put(w, { type: part.type, done: false, err: -1 });
        part.put(w);
      }
      records.multiHeader.put(w, records.multiEnd);
    };
    return { type: operations.multi, put };
  }

  private single(isAlone: boolean): Request {
    const names = Array.from({ length: 1 + this.below(3) }, () => this.pick(["a", "b", "c", "dé", "文"]));
    const path = `/${names.join("/")}`;
    const text = `${this.below(1_000)} `.repeat(this.pick([0, 1, 1, 2, 40]));
    const data = this.below(8) === 0 ? null : new TextEncoder().encode(text);
    const version = this.pick([-1, -1, -1, 0]);
    const acl = this.acl();
    const create = (type: number, flags: number): Request => ({
      type,
      put: (w) => records.createRequest.put(w, { path, data, acl, flags }),
    });
    const withVersion = (type: number): Request => ({
      type,
      put: (w) => records.pathVersion.put(w, { path, version }),
    });
    const ttl = { path, data, acl, flags: createFlags.persistentTtl, ttl: 86_400_000n };
    return this.pick<Request>([
      create(operations.create, createFlags.persistent),
      create(isAlone ? operations.create2 : operations.create, createFlags.persistent),
      create(
        operations.create,
        this.pick([createFlags.persistentSequential, createFlags.ephemeralSequential]),
      ),
      create(operations.create, names.length === 1 ? createFlags.persistent : createFlags.ephemeral),
      create(operations.createContainer, createFlags.container),
      { type: operations.createTTL, put: (w) => records.createTtlRequest.put(w, ttl) },
      withVersion(operations.delete),
      withVersion(operations.delete),
      withVersion(operations.delete),
      { type: operations.setData, put: (w) => records.setDataRequest.put(w, { path, data, version }) },
      isAlone
        ? { type: operations.setACL, put: (w) => records.setAclRequest.put(w, { path, acl, version }) }
        : withVersion(operations.check),
    ]);
  }

  private acl(): readonly records.Acl[] {
    const entry = (scheme: string, id: string): records.Acl => ({
      perms: 1 + this.below(31),
      id: { scheme, id },
    });
    const user = `user${this.below(50)}`;
    const acl = this.pick([
      openAcl,
      openAcl,
      [entry("digest", `${user}:hash`), entry("ip", "10.0.0.0/8")],
      [entry("sasl", user)],
      [entry("x509", `CN=${user}`)],
    ]);
    return this.variesAcls ? acl : openAcl;
  }
}
