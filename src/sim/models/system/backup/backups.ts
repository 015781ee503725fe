import { millisecond } from "../../../../core/base/units.ts";
import type { CreateService, ServiceWorld } from "../../../engine/service.ts";
import { isFence } from "../../ledger/model/bookie-refusals.ts";
import { metadataRule } from "../../ledger/rules/metadata-rules.ts";
import { StreamProcess } from "../../stream/stream-process.ts";
import { drawExpiringSettings } from "../../stream/stream-settings.ts";
import { Streams } from "../../stream/streams.ts";
import { BackupOperator } from "./backup-operator.ts";
import { failBackup } from "./expected-backup.ts";
import { type PlainLedger, writePlainLedger } from "./plain-ledgers.ts";
import { type ProtectedZnode, protectZnode } from "./protected-znodes.ts";
import { TargetCluster } from "./target-cluster.ts";

const isOperator = (client: string): boolean => client.startsWith("operator");

/** The workload of streams, with other ledgers beside them, an operator who backs them up, and a second cluster. */
class Backups extends Streams {
  private readonly ledgers: PlainLedger[] = [];
  private readonly acls: ProtectedZnode[] = [];
  private readonly operator: BackupOperator;
  private highestId = -1n;

  constructor(world: ServiceWorld) {
    super(world, false, drawExpiringSettings(world));
    const { cluster } = this.run;
    const target = new TargetCluster(world, cluster.fault("metadataBreak"));
    this.operator = new BackupOperator(this.run, target, this.ledgers, this.acls);
    Object.assign(this.roles, {
      bookie: { ...this.roles["bookie"], harmedMax: 1 },
      target: target.bookies,
      operator: this.operator.role,
    });
    cluster.ensemble.observe((path) => {
      if (cluster.ledgerAt(path) > this.highestId) this.highestId = cluster.ledgerAt(path);
    });
    this.forbidWrites();
  }

  private forbidWrites(): void {
    const { run } = this;
    const checker = "backup-only-reads";
    for (const type of ["create", "set", "remove"] as const)
      run.cluster.metadataRules.push(
        metadataRule(type, /./, checker, ({ path }, { name }) =>
          isOperator(name)
            ? { expected: "only reads", actual: "it writes", about: `znode ${path}` }
            : undefined,
        ),
      );
    run.cluster.requestObservers.push({
      answered: (client, bookie, request) => {
        if (isOperator(client) && (request.type === "add" || isFence(request)))
          failBackup(
            run,
            checker,
            `a backup fences or writes ledger ${request.ledgerId} on ${bookie}`,
            `ledger ${request.ledgerId}`,
          );
      },
    });
  }

  override start(): void {
    super.start();
    const { run, ledgers } = this;
    const host = run.world.client();
    run.cluster.whenFormatted(host.clock, () => {
      const process = new StreamProcess(run, host);
      for (let n = 0; n < 2; n++) process.repeat(500 * millisecond, () => writePlainLedger(process, ledgers));
      const attempted = new Set<string>();
      process.repeat(500 * millisecond, () => protectZnode(process, ledgers, this.acls, attempted));
    });
  }

  override checkEnd(): void {
    super.checkEnd();
    const { restoredId } = this.operator;
    if (restoredId !== undefined && restoredId <= this.highestId)
      failBackup(
        this.run,
        "restore-issues-new-ids",
        `the restored cluster issues id ${restoredId}, but the source has reached ${this.highestId}`,
      );
  }
}

export const backups: CreateService = (world) => new Backups(world);
