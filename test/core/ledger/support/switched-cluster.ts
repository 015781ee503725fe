import { second } from "#core/base/units";
import { Ledgers } from "#core/ledger/client/ledgers";
import { RestoreRecords } from "#core/ledger/metadata/restore";
import type { SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";
import { type BookieHost, NodeCluster, password, root } from "./node-cluster.ts";

export const collectInterval = 4 * second;
export const rounds = 4 * collectInterval;
export const text = (value: string): Uint8Array => new TextEncoder().encode(value);

/** Three bookies whose metadata ensemble can be swapped. */
export class Cluster extends NodeCluster {
  private clients = 0;

  constructor() {
    super(3, { collectInterval });
  }

  /** Clients reach `ensemble` from now on. */
  connectClient(ensemble: SimEnsemble): void {
    const { world } = this;
    const machine = this.machine(`client${++this.clients}`);
    const clock = world.clock(machine);
    const metadata = new SimMetadata(ensemble, machine, clock);
    const ports = { clock, metadata, random: world.randomPort(machine), network: world.wirePort(machine) };
    Object.assign(this, { ensemble, session: metadata, client: new Ledgers(ports, { root }) });
  }

  switchTo(ensemble: SimEnsemble): void {
    this.connectClient(ensemble);
    for (const bookie of this.bookies) if (bookie.machine.up) bookie.metadata.moveTo(ensemble);
  }

  /** @returns the backup, and a ledger from before it and one from after it. */
  backUp() {
    const before = this.write("before");
    const backup = this.ensemble.copy();
    const after = this.write("after");
    return { backup, before, after, original: this.ensemble };
  }

  write(payload: string): bigint {
    const writer = this.create({ ackQuorumSize: 3 });
    this.append(writer, text(payload));
    this.call((done) => writer.close(done));
    this.pass(second);
    return writer.ledgerId;
  }

  read(ledgerId: bigint): string {
    const reader = this.call((done) => this.client.open(ledgerId, { password, recover: true }, done));
    return new TextDecoder().decode(this.call((done) => reader.read(0, done)).payload);
  }

  restartAll(): void {
    for (const bookie of this.bookies) bookie.kill();
    for (const bookie of this.bookies) bookie.start();
    this.until(() => this.bookies.every(({ isServing }) => isServing));
  }

  holders(ledgerId: bigint): number {
    return this.bookies.filter(({ node }) => node.entries?.ledgers.has(ledgerId)).length;
  }

  get problems(): string[] {
    return this.bookies.map(({ node }) => node.metadataProblem ?? "");
  }

  get records(): RestoreRecords {
    return new RestoreRecords(this.session, root);
  }

  accept(orphans: "keep" | "delete"): void {
    this.run(this.records.accept(this.run(this.records.reports()), orphans));
    this.until(() => this.isAllWell);
    this.pass(second);
  }

  remove(path: string): void {
    this.call((done) => this.session.remove(path, -1, done));
  }

  /** @returns the startup error. */
  refusal(bookie: BookieHost): string {
    try {
      bookie.start();
      this.until(() => bookie.isServing);
      return "started";
    } catch (error) {
      bookie.kill();
      return `${error.code}: ${error.message}`;
    }
  }
}
