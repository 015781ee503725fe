import type { Task } from "../../../../core/base/task.ts";
import { second } from "../../../../core/base/units.ts";
import { isMetadataFault, type Metadata, MetadataFault } from "../../../../core/io/metadata.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { CreateLedger } from "../../../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../../../core/ledger/fault.ts";
import { LedgerStore } from "../../../../core/ledger/metadata/ledger-store.ts";
import type { Dice } from "../../../engine/dice.ts";
import { LedgerModel } from "../model/ledger-model.ts";
import { creatorKey } from "../model/ledger-registry.ts";
import { callOf, isLedgerFault, type SimLedgerClient } from "./ledger-client.ts";

/** Ensemble size, write quorum, ack quorum. */
const quorums = [
  [3, 3, 2],
  [3, 3, 2],
  [3, 3, 2],
  [3, 2, 2],
  [3, 2, 2],
  [3, 3, 3],
  [2, 2, 2],
  [4, 3, 2],
  [4, 2, 2],
  [4, 4, 2],
  [3, 2, 1],
  [1, 1, 1],
] as const;
const digests = ["CRC32C", "CRC32C", "CRC32", "HMAC", "DUMMY"] as const;
const passwords = ["secret", "", 'ä"\n'] as const;
/** Ledgers older than the newest this many are deleted sooner or later. */
const retainedLedgers = 10;
const missingId = 2n ** 40n - 1n;
const encoder = new TextEncoder();

/** Creates, lists, describes and deletes ledgers, with invalid and stale requests among them. */
export class AdminWorkload {
  private readonly client: SimLedgerClient;
  private readonly dice: Dice;
  private readonly store: LedgerStore;

  constructor(client: SimLedgerClient, dice: Dice) {
    this.client = client;
    this.dice = dice;
    this.store = new LedgerStore(client.metadata, client.workload.cluster.root, "hierarchical");
  }

  private options(): CreateLedger {
    const { dice } = this;
    const { cluster, losesDisks, spareBookies, registry } = this.client.workload;
    const bookies = cluster.bookieIds.length - spareBookies;
    // With an ack quorum of 1, a lost disk may take the only copy of an entry.
    const usable = quorums.filter(([size, , ack]) => size <= bookies && (!losesDisks || ack > 1));
    const [ensembleSize, writeQuorumSize, ackQuorumSize] = dice.pick(usable);
    return {
      ensembleSize,
      writeQuorumSize,
      ackQuorumSize,
      digestType: dice.pick(digests),
      password: encoder.encode(dice.pick(passwords)),
      customMetadata: new Map([
        [creatorKey, encoder.encode(registry.newCreator())],
        ["empty", new Uint8Array(0)],
      ]),
      ownEntryIds: dice.oneIn(5),
      deferredSync: dice.oneIn(4),
    };
  }

  /** Creates a ledger with an id that is allocated for it, allocated in advance, or chosen. */
  *create(): Task<readonly [LedgerWriter, LedgerModel]> {
    const { client, dice } = this;
    const { registry, models, clientFaults, cluster } = client.workload;
    const how = dice.below(12);
    let ledgerId =
      how === 0
        ? yield* client.call<bigint>("allocate an id", undefined, (done) => client.ledgers.newId(done))
        : undefined;
    if (ledgerId !== undefined) registry.allocated(ledgerId);
    if (how === 1)
      ledgerId = registry.chooseId(dice.pick([2n ** 31n - 1n, 2n ** 53n, 2n ** 63n - 2n ** 25n]));
    // The counter may pass this id first. Otherwise it must skip it.
    if (how === 2) ledgerId = registry.lastAllocated + BigInt(1 + dice.below(3));
    const options = { ...this.options(), ledgerId, isAllocated: how === 0 };
    const startedAt = client.now;
    let writer: LedgerWriter;
    try {
      writer = yield* client.call<LedgerWriter>(
        "create",
        undefined,
        (done) => client.ledgers.create(options, done),
        { allowed: ["ledger-exists"] },
      );
    } catch (error) {
      if (error instanceof LedgerFault && error.retry !== "unknown") registry.refusedCreate(options);
      if (
        isLedgerFault(error, "not-enough-bookies") &&
        clientFaults.someCalmSince(client.name, cluster.bookieIds, options.ensembleSize) <
          startedAt - 4 * second
      )
        client.fail("ledger-progress", undefined, `create failed without a cause: ${error.message}`);
      throw error;
    }
    if (how === 2) registry.claim(writer.ledgerId);
    if (ledgerId === undefined) registry.allocated(writer.ledgerId);
    else if (writer.ledgerId !== ledgerId)
      client.fail("ledger-metadata", writer, `the chosen id was ${ledgerId}`);
    const model = new LedgerModel(registry, writer.ledgerId, options);
    models.push(model);
    for (const tell of client.workload.onCreated.values()) tell(model);
    return [writer, model];
  }

  *run(): Task<void> {
    const { client, dice } = this;
    const { models } = client.workload;
    const kind = dice.below(12);
    if (models.length === 0 || kind === 0) return yield* this.createInvalid();
    if (kind === 1) return yield* this.list();
    if (kind === 2) return yield* dice.oneIn(2) ? this.createInOldFormat() : this.useMissing(missingId);
    if (kind <= 5) return yield* this.inspect(dice.pick(models));
    // A ledger is sometimes deleted under its writer and its readers.
    const candidates = (dice.oneIn(12) ? models : models.slice(0, -retainedLedgers)).filter(
      ({ isDeleted }) => !isDeleted,
    );
    if (candidates.length > 3) yield* this.remove(dice.pick(candidates));
  }

  private *createInvalid(): Task<void> {
    const { client, dice } = this;
    const flaw = dice.pick<Partial<CreateLedger>>([
      { ensembleSize: 2, writeQuorumSize: 3, ackQuorumSize: 2 },
      { ensembleSize: 3, writeQuorumSize: 2, ackQuorumSize: 3 },
      { ackQuorumSize: 0 },
      { ackQuorumSize: 0.5 },
      { ensembleSize: 31, writeQuorumSize: 31 },
      { ledgerId: -1n },
      { ledgerId: 2n ** 63n },
      { ensembleSize: client.workload.cluster.bookieIds.length + 1 },
    ]);
    const options = { ...this.options(), ...flaw };
    const code = Object.keys(flaw).join() === "ensembleSize" ? "not-enough-bookies" : "bad-arguments";
    client.workload.registry.refusedCreate(options);
    yield* client.expectRefusal<LedgerWriter>("create with invalid options", undefined, code, (done) =>
      client.ledgers.create(options, done),
    );
  }

  /** An empty ledger as an old Apache client leaves it, with its metadata in the text format. */
  private *createInOldFormat(): Task<void> {
    const { registry, cluster, models } = this.client.workload;
    const options = this.options();
    const ledgerId = registry.chooseId(2n ** 31n - 1n);
    const fragments = [{ firstEntryId: 0, bookies: cluster.bookieIds.slice(0, options.ensembleSize) }];
    const isRegistered = (id: string): boolean =>
      cluster.ensemble.view(`${cluster.root}/available/${id}`) !== undefined;
    if (!cluster.bookieIds.every(isRegistered)) return;
    yield* this.store.create(ledgerId, {
      ...options,
      formatVersion: 2,
      state: "OPEN",
      lastEntryId: -1,
      length: 0,
      fragments,
    });
    models.push(new LedgerModel(registry, ledgerId, options));
  }

  private *inspect(model: LedgerModel): Task<void> {
    const { client, dice } = this;
    const { ledgerId, options } = model;
    const isGone = model.metadata === undefined;
    yield* client.sync();
    if (isGone) return yield* this.useMissing(ledgerId);
    const seen = yield* client.call(
      "describe",
      model,
      callOf(client, () => client.ledgers.metadataOf(ledgerId)),
    );
    if (seen !== undefined) model.checkMetadata(seen);
    else if (!model.isDeleted) client.fail("ledger-metadata", model, "it has no metadata");
    const password = dice.pick([Uint8Array.of(...options.password, 0), encoder.encode("Secret")]);
    yield* client.expectRefusal("open with a wrong password", model, "wrong-password", (done) =>
      client.ledgers.open(ledgerId, { password, recover: dice.oneIn(2) }, done),
    );
    if (model === client.workload.models[0]) yield* this.createAgain(model);
  }

  /** An id is used once, whether or not its ledger still exists. */
  private *createAgain(model: LedgerModel): Task<void> {
    const { client } = this;
    const { customMetadata } = this.options();
    const again = { ...model.options, ledgerId: model.ledgerId, isAllocated: false, customMetadata };
    yield* client.expectRefusal("create again", model, "ledger-exists", (done) =>
      client.ledgers.create(again, done),
    );
  }

  private *useMissing(ledgerId: bigint): Task<void> {
    const { client } = this;
    const options = { password: new Uint8Array(0), recover: this.dice.oneIn(2) };
    yield* client.expectRefusal(`open ledger ${ledgerId}`, undefined, "no-such-ledger", (done) =>
      client.ledgers.open(ledgerId, options, done),
    );
    const seen = yield* client.call(
      "describe",
      undefined,
      callOf(client, () => client.ledgers.metadataOf(ledgerId)),
    );
    const existed = yield* client.call<boolean>("delete", undefined, (done) =>
      client.ledgers.remove(ledgerId, done),
    );
    if (seen !== undefined || existed)
      client.fail("ledger-metadata", { ledgerId }, "it does not exist, but was found");
  }

  *remove(model: LedgerModel): Task<void> {
    const { client } = this;
    if (model === client.workload.models[0]) return;
    model.isDeleted = true;
    model.deletions += 1;
    client.emit("deletes", model);
    try {
      yield* client.call<boolean>("delete", model, (done) => client.ledgers.remove(model.ledgerId, done));
    } catch (error) {
      const isDeletedByThisCall = model.metadata === undefined && model.deletions === 1;
      if (error instanceof LedgerFault && error.retry !== "unknown" && isDeletedByThisCall)
        client.fail("ledger-errors", model, `it was deleted, but the call failed with retry=${error.retry}`);
      throw error;
    }
    if (model.metadata !== undefined)
      client.fail("ledger-metadata", model, "it was deleted, but still has metadata");
    if (this.dice.oneIn(2)) yield* this.createAgain(model);
  }

  private *list(): Task<void> {
    const { client } = this;
    const { registry } = client.workload;
    const before = new Set(registry.ids);
    const gone = client.workload.models
      .filter(({ metadata }) => metadata === undefined)
      .map(({ ledgerId }) => ledgerId);
    const listed: bigint[] = [];
    yield* client.sync();
    // Sometimes the parent znode of the short ids is protected. The long ids must still be listed.
    const denied = this.dice.oneIn(2) ? `${this.store.root}/00` : undefined;
    let wasDenied = false;
    const children: Metadata["children"] = (path, done) => {
      if (path !== denied) return client.metadata.children(path, done);
      wasDenied = true;
      client.ports.clock.soon(() => done(new MetadataFault("not-authorised", path), []));
    };
    const port = { children } as Metadata;
    try {
      // biome-ignore lint/correctness/useYield: `list` takes a task, and this one has nothing to wait for
      yield* new LedgerStore(port, this.store.root, "hierarchical").list(function* (ids) {
        listed.push(...ids);
      });
      if (wasDenied)
        client.fail("ledger-metadata", undefined, "an incomplete list of ledgers is reported as complete");
    } catch (error) {
      if (!isMetadataFault(error, "not-authorised")) throw error;
    }
    const isVisible = (id: bigint): boolean =>
      before.has(id) && !this.store.pathOf(id).startsWith(`${denied}/`);
    const missing = registry.ids.find((id) => isVisible(id) && !listed.includes(id));
    const wrong = listed.find((id, at) => id <= (listed[at - 1] ?? -1n) || gone.includes(id));
    if (missing !== undefined)
      client.fail("ledger-metadata", { ledgerId: missing }, "the list of ledgers lacks it");
    if (wrong !== undefined)
      client.fail("ledger-metadata", { ledgerId: wrong }, "it is listed out of order, or after its deletion");
  }
}
