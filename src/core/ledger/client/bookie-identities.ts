import { runTask, type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { isMetadataFault, type Metadata, MetadataFault } from "../../io/metadata.ts";
import { readInstanceId } from "../metadata/cluster.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import type { BookieResponse, StatedIdentity } from "../protocol/response.ts";
import { Registrations } from "./registrations.ts";

export interface IdentityPorts {
  readonly clock: Clock;
  readonly metadata: Metadata;
  /** Receives why the server at a bookie's address is not accepted as that bookie. */
  readonly distrusted?: ((why: string) => void) | undefined;
}

/** A connection to a server that may be the wanted bookie. */
export interface Candidate {
  readonly address: string;
  /** The response to the identity request. */
  readonly response: BookieResponse;
  isConnected(): boolean;
  accept(): void;
  /** May also follow `accept`. */
  reject(): void;
}

/** After this time without a response from the metadata, what was last read applies. */
const lookupTimeout: Micros = second;

/**
 * Finds bookies, and decides whether the server at an address is the bookie that was wanted. Another bookie would
 * report "no such entry" to a recovery, and acknowledge entries and fences where no reader looks for them.
 *
 * Our bookies state their id and their cluster. Apache's and earlier releases do not: such a server counts only
 * while the registrations assign its address to the wanted bookie and to no other.
 */
export class BookieIdentities {
  readonly registrations: Registrations;
  private readonly ports: IdentityPorts;
  private readonly root: string;
  /** The connections that rely on the registrations. */
  private readonly unconfirmed = new Map<BookieId, Candidate>();
  /** Never changes once it is known: ledger ids mean something else in any other cluster. */
  private instanceId: string | undefined;
  private isClosed = false;
  private unsubscribe: (() => void) | undefined;

  constructor(ports: IdentityPorts, root: string) {
    this.ports = ports;
    this.root = root;
    this.registrations = new Registrations(ports.metadata, root, () => this.review());
  }

  /** Reads what later connections need, so that they can open while the metadata is unreachable. @throws MetadataFault */
  *prepare(): Task<void> {
    yield* this.identifyCluster();
    yield* wait<void>((done) => this.refresh(() => done(undefined, undefined)));
  }

  /**
   * Reads the cluster's instance id, unless it is known. Only a cluster of Apache's bookies can lack one.
   * @throws MetadataFault
   */
  private *identifyCluster(): Task<void> {
    if (this.instanceId !== undefined) return;
    try {
      this.expectCluster(yield* readInstanceId(this.ports.metadata, this.root));
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
  }

  expectCluster(instanceId: string): void {
    this.instanceId ??= instanceId;
  }

  /** Looks up a bookie's address for each new connection, because the bookie may restart at another one. */
  resolve(bookie: BookieId, done: (address: string | undefined) => void): void {
    const { registrations } = this;
    attempt(
      registrations.read(bookie),
      this.withTimeout(() => done(registrations.addressOf(bookie))),
    );
  }

  /** Accepts or rejects a candidate, possibly synchronously. */
  verify(bookie: BookieId, candidate: Candidate): void {
    const { response } = candidate;
    const stated = response.type === "bookie-info" ? response.identity : undefined;
    if (stated === undefined) return this.verifyByRegistration(bookie, candidate);
    attempt(this.identifyCluster(), () => {
      const mismatch = this.mismatch(bookie, stated);
      if (mismatch === undefined) candidate.accept();
      else this.reject(bookie, candidate, mismatch);
    });
  }

  private mismatch(bookie: BookieId, { bookieId, instanceId }: StatedIdentity): string | undefined {
    if (this.instanceId === undefined) return `${this.root}/INSTANCEID cannot be read`;
    if (instanceId !== this.instanceId)
      return `it belongs to cluster ${quoted(instanceId)}, not ${quoted(this.instanceId)}`;
    return bookieId === bookie ? undefined : `it is bookie ${quoted(bookieId)}`;
  }

  /** The registrations are read after the connection has opened, so that they include its server's. */
  private verifyByRegistration(bookie: BookieId, candidate: Candidate): void {
    this.unconfirmed.set(bookie, candidate);
    const decide = (): void => {
      this.rejectIfDoubtful(bookie, candidate);
      if (candidate.isConnected()) candidate.accept();
    };
    const finish = this.registrations.isComplete ? this.withTimeout(decide) : decide;
    this.refresh(() => {
      finish();
      this.rejectIfDoubtful(bookie, candidate);
    });
  }

  private refresh(done: () => void): void {
    // A read that fails sets no watch.
    if (!this.isClosed)
      this.unsubscribe ??= this.ports.metadata.onSession((state) => {
        if (state === "connected") this.review();
      });
    this.registrations.refresh(done);
  }

  /** A bookie listens before it registers, so a connection may turn out to be wrong after it was accepted. */
  private review(): void {
    const open = [...this.unconfirmed].filter(([, candidate]) => candidate.isConnected());
    if (this.isClosed || (open.length === 0 && this.registrations.allConfirm)) return;
    this.registrations.refresh(() => {
      for (const [bookie, candidate] of open) this.rejectIfDoubtful(bookie, candidate);
    });
  }

  private rejectIfDoubtful(bookie: BookieId, candidate: Candidate): void {
    const doubt = this.registrations.doubtAbout(bookie, candidate.address);
    if (doubt !== undefined) this.reject(bookie, candidate, `it does not state its identity, and ${doubt}`);
  }

  private reject(bookie: BookieId, candidate: Candidate, why: string): void {
    if (!candidate.isConnected()) return;
    this.ports.distrusted?.(`Not using the server at ${candidate.address} as bookie ${bookie}: ${why}`);
    candidate.reject();
  }

  /** Runs `run` once: when the returned function is called, or at the lookup timeout. */
  private withTimeout(run: () => void): () => void {
    const { clock } = this.ports;
    let hasRun = false;
    const finish = (): void => {
      timer.cancel();
      if (hasRun) return;
      hasRun = true;
      run();
    };
    const timer = clock.at(clock.monotonic() + lookupTimeout, finish);
    return finish;
  }

  close(): void {
    this.isClosed = true;
    this.unsubscribe?.();
    this.unconfirmed.clear();
  }
}

/** Continues after a read, even if the metadata is unreachable. */
function attempt(read: Task<void>, then: () => void): void {
  runTask(read, (error) => {
    if (error !== undefined && !(error instanceof MetadataFault)) throw error;
    then();
  });
}

function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 255));
}
