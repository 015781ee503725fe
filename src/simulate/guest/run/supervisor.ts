import { deserialize, serialize } from "node:v8";
import type { NodeId } from "../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { CrashKind } from "../../../sim/engine/machines.ts";
import type { SimNode } from "../../../sim/engine/scenario.ts";
import { calmSettings } from "../../../sim/faults/settings.ts";
import { findDatabase } from "../databases/database.ts";
import { describeUnsynced } from "../files/binding.ts";
import type { GuestEvents, Host, Realm } from "../guest.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import type { HostPlan } from "../protocol.ts";
import { inRealm } from "./in-realm.ts";
import type { RunState } from "./run-state.ts";
import { type StandInCall, type StandInHandler, serveStandIn } from "./stand-in.ts";

/** The delay before a restart doubles while the process keeps exiting soon after it starts. */
const restartDelayMin: Micros = 100 * millisecond;
const restartDelayMax: Micros = 10 * second;
/** The time between SIGTERM and SIGKILL. */
const stopWithin: Micros = 10 * second;
/** A host that does not listen counts as started after this long. */
const listenWithin: Micros = second;
/** A host that has exited with an error this often, and is down at the end, is taken to be unable to run. */
const failuresMin = 3;
const sparedDisk = calmSettings();

/** Starts, stops and restarts one host's process, as a service manager does. */
export class Supervisor {
  /** What the handler of a stand-in has stored since its last start. */
  standInState: unknown;
  onStandInCall: ((call: StandInCall) => void) | undefined;
  isListening = false;
  /** The latest process, which may have ended. */
  guest: GuestProcess | undefined;
  private readonly run: RunState;
  private readonly plan: HostPlan;
  private host: Host | undefined;
  private restartDelay = restartDelayMin;
  private failures = 0;
  private standInRealm: Realm | undefined;
  private waiting: (() => void)[] = [];

  constructor(run: RunState, plan: HostPlan) {
    this.run = run;
    this.plan = plan;
  }

  /** Calls `ready` in an event of its own, once the process listens or has had time to. */
  whenListening(ready: () => void, within: Micros = listenWithin): void {
    let isCalled = false;
    const once = (): void => {
      if (!isCalled) ready();
      isCalled = true;
    };
    this.run.after(this.isListening ? 0 : within + Math.max(0, this.startsAt - this.run.now), once);
    this.waiting.push(once);
  }

  private get startsAt(): Micros {
    return this.run.preparation?.reuse?.at ?? 0;
  }

  /** One start of the process. */
  createNode(clock: Clock): SimNode {
    const { run, plan } = this;
    const node = plan.name as NodeId;
    let guest: GuestProcess | undefined;
    let onStopped: (() => void) | undefined;
    const startedAt = run.now;
    const events = run.eventsOf(plan.name, {
      exited: (code, error) => (onStopped === undefined ? this.onExit(code, error, startedAt) : onStopped()),
      listening: (port, isReachable) => {
        const database = findDatabase(plan.name);
        if (database?.whenReady === undefined) this.onListening(port, isReachable);
        else database.whenReady(() => this.onListening(port, isReachable));
      },
    });
    return {
      start: (done) => {
        if (plan.isSpared === true) run.cluster.diskOf(node).settings = sparedDisk;
        this.host ??= run.hostOf(plan.name, plan, run.cluster.diskOf(node));
        done();
        const { host } = this;
        const spawn = (): void => {
          run.failing.delete(plan.name);
          guest = this.guest = run.spawn(host, clock, events);
          this.startProgram(guest);
        };
        if (run.now < this.startsAt) clock.at(clock.monotonic() + this.startsAt - run.now, spawn);
        else spawn();
      },
      stop: (done) => {
        const stopping = guest;
        if (stopping === undefined) return done();
        onStopped = done;
        run.timeline.note(plan.name, "receives SIGTERM");
        clock.at(clock.monotonic() + stopWithin, () => stopping.signal("SIGKILL", 9));
        stopping.turn(() => stopping.signal("SIGTERM", 15));
      },
      ended: (how) => this.onEnded(guest, how),
    };
  }

  private startProgram(guest: GuestProcess): void {
    const { source, standIn, name } = this.plan;
    const database = findDatabase(name);
    if (database !== undefined) return guest.start(source, (exports) => database.start(guest, exports));
    if (standIn === undefined) return guest.start();
    this.standInRealm = guest.realm;
    this.standInState = guest.realm.adopt(deserialize(serialize(standIn.state)));
    guest.start(source, ({ default: handler }) =>
      inRealm(guest.realm, serveStandIn)(
        handler as StandInHandler,
        this.standInState,
        standIn.ports,
        (call) => this.onStandInCall?.(call),
      ),
    );
  }

  /** In place, because the handler keeps the object. */
  replaceStandInState(state: object): void {
    const current = this.standInState as object;
    for (const key of Object.keys(current)) Reflect.deleteProperty(current, key);
    Object.assign(current, this.standInRealm?.adopt(state));
  }

  private onListening(port: number, isReachable: boolean): void {
    const { run, plan } = this;
    if (!isReachable && port <= 0xffff)
      run.timeline.note(
        plan.name,
        `listens on port ${port} of localhost only, which other hosts cannot reach`,
      );
    if (port <= 0xffff) run.timeline.listened(plan.name, port);
    if (!run.listenedAt.has(plan.name)) run.listenedAt.set(plan.name, run.now);
    this.isListening = true;
    for (const ready of this.waiting.splice(0)) run.after(0, ready);
  }

  private onEnded(guest: GuestProcess | undefined, how: CrashKind): void {
    const { run, host } = this;
    this.isListening = false;
    if (guest !== undefined) run.retire(guest);
    const database = findDatabase(this.plan.name);
    if (database !== undefined) return database.ended(how);
    const unsynced = how === "power" && host !== undefined ? describeUnsynced(host) : undefined;
    if (unsynced !== undefined) run.timeline.note(this.plan.name, `had not synced ${unsynced}`);
  }

  private onExit(code: number, error: Parameters<GuestEvents["exited"]>[1], startedAt: Micros): void {
    const { run } = this;
    const { name, restart } = this.plan;
    const cause = error === undefined ? "" : `: ${error.message}`;
    // An exit during a pair of requests is a result of the search, which starts the host again.
    if (run.races?.hostExited(name, `exits with code ${code}${cause}`))
      return run.cluster.exited(name as NodeId);
    if (!restart) {
      const hint =
        "Nothing kept the process running, or it called process.exit. Set `restart: true` if it may exit.";
      return run.fail("exit", name, `${name} exited with code ${code}${cause}`, error?.detail ?? hint);
    }
    run.timeline.note(name, `exits with code ${code}${cause}`);
    if (code !== 0 && ++this.failures >= failuresMin) run.failing.set(name, `code ${code}${cause}`);
    run.exited.add(name);
    run.cluster.exited(name as NodeId);
    if (run.now - startedAt > restartDelayMax) this.restartDelay = restartDelayMin;
    run.after(this.restartDelay, () => run.cluster.start(name as NodeId));
    this.restartDelay = Math.min(restartDelayMax, 2 * this.restartDelay);
  }
}
