import { type Done, type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { anyVersion, isMetadataFault, type Metadata, type ZnodeStat } from "../../io/metadata.ts";
import { PeriodicTask, type TaskPorts } from "../../io/periodic-task.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { type BookieService, encodeBookieService, identityProperty } from "../metadata/registration.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

const retryDelay: Micros = second;

export interface Registration {
  readonly id: BookieId;
  readonly root: string;
  readonly service: BookieService;
  /** Checks the metadata again, which updates the wanted availability. */
  checkMetadata(done: Done<boolean>): void;
}

/** `none` removes the registration. */
export type Availability = "writable" | "readonly" | "none";

/**
 * Keeps a bookie registered: under `available` while it is writable, and under `available/readonly` while it
 * is read-only. The znodes are ephemeral, so they are recreated in each new session.
 */
export class Registrar {
  private readonly metadata: Metadata;
  private readonly task: PeriodicTask;
  private readonly registration: Registration;
  private readonly unsubscribe: () => void;
  private wanted: () => Availability | undefined = () => undefined;
  /** The registration in the current session, or undefined after a change that failed halfway. */
  private registered: Availability | undefined = "none";
  private readonly watchedPaths = new Set<string>();
  private isChecking = false;
  private first: Done<void> | undefined;

  constructor(metadata: Metadata, ports: TaskPorts, registration: Registration) {
    this.metadata = metadata;
    this.task = new PeriodicTask(ports, {
      name: "registration",
      round: () => this.round(),
      next: ({ fault }) => fault && retryDelay,
    });
    this.registration = registration;
    this.unsubscribe = metadata.onSession((state) => {
      if (state === "expired") this.registered = "none";
    });
  }

  /**
   * @param wanted undefined leaves the registration as it is.
   * @param done is called once the bookie is registered.
   */
  begin(wanted: () => Availability | undefined, done: Done<void>): void {
    this.wanted = wanted;
    this.first = done;
    this.update();
  }

  /** Call when the wanted availability may have changed, and after each reconnect. */
  update(): void {
    this.task.run();
  }

  private *round(): Task<void> {
    for (
      let wanted = this.wanted();
      wanted !== undefined && wanted !== this.registered;
      wanted = this.wanted()
    ) {
      this.registered = undefined;
      yield* this.register(wanted);
      if (this.task.isStopped) return;
      this.registered = wanted;
      const { first } = this;
      this.first = undefined;
      first?.(undefined, undefined);
    }
    yield* this.watch();
  }

  /** Others may delete the znode: an operator, or a delayed request of this bookie's previous process. */
  private *watch(): Task<void> {
    const { registered, registration, watchedPaths } = this;
    if (registered === undefined || registered === "none" || this.wanted() === undefined) return;
    const path = `${registration.root}/${this.paths[registered]}`;
    const fired = (): void => {
      watchedPaths.delete(path);
      this.task.runWithin(retryDelay);
    };
    const watch = watchedPaths.has(path) ? undefined : fired;
    const stat = yield* wait<ZnodeStat | undefined>((done) => this.metadata.exists(path, done, watch));
    if (watch !== undefined) watchedPaths.add(path);
    if (stat !== undefined || this.isChecking || this.registered === undefined) return;
    this.isChecking = true;
    // The whole cluster may have been deleted, and formatted again.
    registration.checkMetadata(() => {
      this.isChecking = false;
      this.registered = undefined;
      this.update();
    });
  }

  private get paths(): { readonly writable: string; readonly readonly: string } {
    const { id } = this.registration;
    return { writable: `available/${id}`, readonly: `available/readonly/${id}` };
  }

  private *register(wanted: Availability): Task<void> {
    const { root } = this.registration;
    const { paths } = this;
    // Create before deleting. Clients may briefly see the bookie twice, but never miss it.
    if (wanted !== "none") yield* this.createEphemeral(paths[wanted]);
    for (const other of ["writable", "readonly"] as const)
      if (other !== wanted) yield* this.drop(`${root}/${paths[other]}`);
  }

  private *createEphemeral(below: string): Task<void> {
    const { root, service } = this.registration;
    const data = encodeBookieService({ ...service, properties: [...service.properties, identityProperty] });
    for (;;) {
      try {
        yield* createBelow(this.metadata, root, below, data, "ephemeral");
        return;
      } catch (fault) {
        if (!isMetadataFault(fault, "node-exists")) throw fault;
      }
      // Replace a znode left by a killed process. Otherwise it would vanish when that session expires, while
      // we are running.
      yield* this.drop(`${root}/${below}`);
    }
  }

  private drop(path: string): Task<void> {
    return unlessMissing<void>((done) => this.metadata.remove(path, anyVersion, done));
  }

  stop(): void {
    this.task.stop();
    this.unsubscribe();
  }
}
