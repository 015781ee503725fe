// @ts-expect-error: this part of the library has no types.
import jute from "node-zookeeper-client/lib/jute/index.js";

/**
 * The limit on the paths of one request, as in ZooKeeper's Java client. Servers close the connection on a
 * request above 1 MiB.
 */
const requestBytesMax = 128 * 1_024;
const kinds = ["dataWatches", "existWatches", "childWatches"] as const;

type Paths = { [kind in (typeof kinds)[number]]: string[] };

interface SetWatches extends Paths {
  relativeZxid: Buffer;
  setChrootPath(path: string | undefined): void;
}

export interface Packet {
  readonly request: { readonly header: { readonly type: number } | null; readonly payload: unknown };
  readonly callback?: (error: Error | null) => void;
}

interface Jute {
  readonly OP_CODES: { readonly SET_WATCHES: number };
  readonly Request: new (header: object, payload: SetWatches) => Packet["request"];
  readonly protocol: {
    readonly RequestHeader: new (xid: number, type: number) => object;
    readonly SetWatches: new () => SetWatches;
  };
}

const { OP_CODES, Request, protocol } = jute as Jute;

/** Registers a session's watches on a new connection in requests of bounded size. The library sends all of them in one. */
export class WatchRestorer {
  /** Events after this zxid may have been missed. It is kept until one connection has registered every watch. */
  private since: Buffer | undefined;

  /** Replaces the library's requests in its queue, including those that an earlier connection left there. */
  split(queue: Packet[], chroot: string | undefined): void {
    const isSetWatches = ({ request }: Packet): boolean => request.header?.type === OP_CODES.SET_WATCHES;
    const all = queue.findLast(isSetWatches)?.request.payload as SetWatches | undefined;
    if (all === undefined) return;
    const since = this.since ?? all.relativeZxid;
    this.since = since;
    const parts = partsOf(all, Buffer.byteLength(chroot ?? ""));
    const packets = parts.map((paths, at): Packet => {
      const payload = Object.assign(new protocol.SetWatches(), paths, { relativeZxid: since });
      payload.setChrootPath(chroot);
      const callback = (error: Error | null): void => {
        if (!error && at === parts.length - 1) this.since = undefined;
      };
      return { request: new Request(new protocol.RequestHeader(0, OP_CODES.SET_WATCHES), payload), callback };
    });
    // Watches go first: a later read must not see a change before its event.
    const others = queue.splice(0).filter((packet) => !isSetWatches(packet));
    for (const packet of [...packets, ...others]) queue.push(packet);
  }
}

function partsOf(all: Paths, prefixBytes: number): readonly Paths[] {
  const empty = (): Paths => ({ dataWatches: [], existWatches: [], childWatches: [] });
  let part = empty();
  let bytes = 0;
  const parts = [part];
  for (const kind of kinds)
    for (const path of all[kind]) {
      const more = 4 + prefixBytes + Buffer.byteLength(path);
      if (bytes > 0 && bytes + more > requestBytesMax) {
        part = empty();
        parts.push(part);
        bytes = 0;
      }
      part[kind].push(path);
      bytes += more;
    }
  return parts;
}
