import type { Call, Done } from "../../../core/base/task.ts";
import type { Micros } from "../../../core/base/units.ts";
import { compareDlsn, type Dlsn } from "../../../core/stream/dlsn.ts";
import type { ProxyClient } from "../../../core/stream/proxy-client.ts";

/** A tail that is looking for the end of its stream. */
interface Search {
  readonly stream: string;
  /** The ids of its client's unfinished appends. None joins after `first` or `done` is set. */
  readonly pending: Set<number | undefined>;
  first?: Dlsn;
  /** Set once it has found the end. Later appends are behind that. */
  done?: Done<Dlsn | undefined>;
}

/**
 * Passes a client's appends to its proxies, and reports them to its tails from the end. Such a tail must yield an append
 * that was made after it began, although that may be stored before the tail has found the end.
 */
export class OwnAppends {
  private readonly proxies: ProxyClient;
  private readonly searches = new Set<Search>();

  constructor(proxies: ProxyClient) {
    this.proxies = proxies;
  }

  /** @returns `first` for `StreamReaderOptions.firstOwnAppend`, and `close`, which abandons the search. */
  watch(stream: string): { readonly first: Call<Dlsn | undefined>; close(): void } {
    const search: Search = { stream, pending: new Set() };
    this.searches.add(search);
    return {
      first: (done) => {
        search.done = done;
        this.complete(search);
      },
      close: () => void this.searches.delete(search),
    };
  }

  /** See `ProxyClient.write`. */
  write(
    stream: string,
    payload: Uint8Array,
    txid: bigint | undefined,
    done: Done<Dlsn>,
    timeout?: Micros,
  ): number | undefined {
    if (this.searches.size === 0) return this.proxies.write(stream, payload, txid, done, timeout);
    let id: number | undefined;
    let isSettled = false;
    const settled: Done<Dlsn> = (error, dlsn) => {
      isSettled = true;
      this.settle(id, error === undefined ? dlsn : undefined);
      done(error, dlsn);
    };
    id = this.proxies.write(stream, payload, txid, settled, timeout);
    if (id === undefined || isSettled) return id;
    for (const search of this.searches)
      if (search.stream === stream && search.first === undefined && search.done === undefined)
        search.pending.add(id);
    return id;
  }

  /** See `ProxyClient.withdraw`. */
  withdraw(stream: string, id: number): boolean {
    const isWithdrawn = this.proxies.withdraw(stream, id);
    if (isWithdrawn) this.settle(id, undefined);
    return isWithdrawn;
  }

  private settle(id: number | undefined, dlsn: Dlsn | undefined): void {
    for (const search of this.searches) {
      if (!search.pending.delete(id)) continue;
      if (dlsn !== undefined && (search.first === undefined || compareDlsn(dlsn, search.first) < 0))
        search.first = dlsn;
      this.complete(search);
    }
  }

  private complete(search: Search): void {
    if (search.done === undefined || search.pending.size > 0) return;
    this.searches.delete(search);
    search.done(undefined, search.first);
  }
}
