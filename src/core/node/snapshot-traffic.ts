import type { NodeId } from "../base/brand.ts";
import type { ByteReader } from "../base/bytes.ts";
import type { SnapshotFile } from "../storage/snapshot-files.ts";
import type { FetchOptions } from "./snapshot-fetch.ts";
import { SnapshotFetch } from "./snapshot-fetch.ts";
import { decodeOffer, decodePiece, decodeWanted } from "./snapshot-frame.ts";
import type { LoanOptions } from "./snapshot-loan.ts";
import { SnapshotLoan } from "./snapshot-loan.ts";

/** Both directions of snapshot transfer, for members whose log ends before the group's start. */
export class SnapshotTraffic {
  private readonly loan: SnapshotLoan;
  private readonly fetch: SnapshotFetch;

  constructor(options: LoanOptions & FetchOptions) {
    this.loan = new SnapshotLoan(options);
    this.fetch = new SnapshotFetch(options);
  }

  /** The snapshot that a peer is fetching. It and all later entries must be kept. */
  get held(): SnapshotFile | undefined {
    return this.loan.held;
  }

  /** The peer needs trimmed entries from `first` on. @returns whether a snapshot covers them. */
  offer(peer: NodeId, first: number): boolean {
    return this.loan.offer(peer, first);
  }

  frame(from: NodeId, type: "offer" | "want" | "piece", reader: ByteReader): void {
    if (type === "offer") this.fetch.offered(from, decodeOffer(reader));
    else if (type === "want") this.loan.wanted(from, decodeWanted(reader));
    else this.fetch.received(from, decodePiece(reader));
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.fetch.stop(done);
  }
}
