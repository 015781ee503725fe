/** Compares the outcome of a trial with those of the serial runs. */
import type { RowChanges } from "./data.ts";
import { areSame, type Effect, type Exclusion, Masks, without } from "./effects.ts";
import { statusMeantBy } from "./graphql.ts";
import type { Outcome, SerialRun } from "./outcome.ts";
import { countJobs } from "./queues.ts";
import { generatedWords, leakedValue, lostValue } from "./responses.ts";
import type { RaceFinding } from "./results.ts";
import { isSuccess } from "./service.ts";
import { resultOf, type Side, sides } from "./steps.ts";

/** An outcome that would have been right. */
export interface Expected {
  readonly order: string;
  readonly statuses: readonly number[];
  readonly effect: Effect;
}

export interface Anomaly {
  readonly kind: RaceFinding["kind"];
  readonly effect: Effect;
  readonly expected: readonly Expected[];
  /** Those in which it differs from the nearest of them. */
  readonly tables: readonly string[];
  /** What is wrong with a response's body. */
  readonly detail?: string;
}

interface JudgeOptions {
  /** At least two runs of each order. */
  readonly serial: readonly SerialRun[];
  /** Runs of the other right orders, in which background work is before, after or between the sides. */
  readonly references: readonly Outcome[];
  /** Runs of one trial. What differs between them is masked too. */
  readonly repeats: readonly Outcome[];
  readonly isDouble: boolean;
  readonly isExcluded: Exclusion;
  /**
   * What the first request of the first run changed in the script, if that began with the same data. Only the
   * service's memory differed then.
   */
  readonly recorded: RowChanges | undefined;
  /** Set for a trial during which Redis keys may have expired. */
  readonly omitsExpiring: boolean;
}

export class Judge {
  readonly masks: Masks;
  private readonly serial: readonly SerialRun[];
  /** The serial runs and the references. */
  private readonly rights: readonly Outcome[];
  private readonly isDouble: boolean;
  private readonly omitsExpiring: boolean;

  constructor({ serial, references, repeats, isDouble, isExcluded, recorded, omitsExpiring }: JudgeOptions) {
    this.serial = serial;
    this.rights = [...serial, ...references];
    this.isDouble = isDouble;
    this.omitsExpiring = omitsExpiring;
    const orders = sides.map((side) => serial.filter(({ first }) => first === side));
    const groups = [...orders, repeats].map((runs) => runs.map(observed));
    const alones = orders.map((runs) => runs.map(({ alone }) => alone));
    const replayed = recorded && serial[0] ? [[recorded, serial[0].alone]] : [];
    this.masks = new Masks([...groups, ...alones, ...replayed], isExcluded);
  }

  /** Why equal serial runs differ. Undefined if they do not. */
  instability(): string | undefined {
    for (const run of this.serial) {
      const first = this.serial.find((other) => other.first === run.first) as SerialRun;
      if (this.statusesOf(run) !== this.statusesOf(first))
        return `equal runs answered ${statusText(first)}, and then ${statusText(run)}`;
      const tables = differingTables(this.effectOf(first), this.effectOf(run));
      if (tables.length > 0) return `equal runs left different rows in ${tables.join(", ")}`;
    }
    return undefined;
  }

  areEqual(one: Outcome, other: Outcome): boolean {
    return (
      this.statusesOf(one) === this.statusesOf(other) && areSame(this.effectOf(one), this.effectOf(other))
    );
  }

  /**
   * @param mayLeak whether the requests are those of two users, and were interrupted to expose a shared variable.
   * @returns undefined if a right order explains the outcome.
   */
  interleaving(trial: Outcome, mayLeak: boolean): Anomaly | undefined {
    const { serial, rights } = this;
    const effect = this.effectOf(trial);
    const expected = sides.flatMap((side) => {
      const run = serial.find(({ first }) => first === side);
      const order = side === "A" ? "A then B" : "B then A";
      return run === undefined
        ? []
        : [{ order, statuses: sides.map((one) => run.answers[one].status), effect: this.effectOf(run) }];
    });
    const anomaly = (kind: Anomaly["kind"]): Anomaly => ({
      kind,
      effect,
      expected,
      tables: nearestDifference(effect, expected),
    });
    if (trial.exits.length > 0 && serial.every(({ exits }) => exits.length === 0)) return anomaly("exit");
    if (rights.some((run) => this.areEqual(run, trial))) {
      const detail =
        lostValue(trial, rights, this.isDouble) ?? (mayLeak ? leakedValue(trial, rights) : undefined);
      return detail === undefined ? undefined : { ...anomaly("value"), detail };
    }
    if (rights.every(({ changes }) => countJobs(changes, "retrying") < countJobs(trial.changes, "retrying")))
      return undefined;
    const hasError = sides.some((side) => isError(statusMeantBy(trial.answers[side])));
    if (this.isRefusal(trial)) {
      // The database has asked the client to try again, which is how a stricter isolation level works.
      const isRetryable = trial.steps.some((step) => /^ERROR 40001/.test(resultOf(step) ?? ""));
      return hasError && !isRetryable ? anomaly("error") : undefined;
    }
    const alike = rights.filter((run) => areSame(this.effectOf(run), effect));
    if (alike.length === 0) return anomaly("data");
    // Two requests that delete the same rows may both report that, as long as they hand out nothing for it.
    const onlyDeletes =
      effect.every(({ isAdded }) => !isAdded) &&
      sides.every((side) => generatedWords(trial, side).size === 0);
    if (!onlyDeletes && alike.every((run) => successesOf(run) < successesOf(trial)))
      return anomaly("success");
    return anomaly(hasError ? "error" : "response");
  }

  /**
   * The serial runs are those of a request that is sent twice, or of background work alone.
   * @param isRequest a request may also not take effect, or take effect twice, because its client repeats it.
   */
  crash(changes: RowChanges, isRequest: boolean): Anomaly | undefined {
    const run = this.serial[0] as SerialRun;
    const lasting = (some: RowChanges): Effect => this.effectOf({ ...run, changes: some, probed: [] });
    const effect = lasting(changes);
    if (this.rights.slice(this.serial.length).some((other) => areSame(lasting(other.changes), effect)))
      return undefined;
    const once = { order: "running once", statuses: [], effect: lasting(run.alone) };
    const twice = { order: "running twice", statuses: [], effect: lasting(run.changes) };
    const expected = isRequest && !areSame(once.effect, twice.effect) ? [once, twice] : [once];
    if ((isRequest && effect.length === 0) || expected.some((one) => areSame(one.effect, effect)))
      return undefined;
    return { kind: "crash", effect, expected, tables: nearestDifference(effect, expected) };
  }

  /**
   * A request that fails and leaves nothing behind did not run. It may still have counted towards a rate limit, unless
   * it fails as it does in a right order, where that count is part of the outcome.
   */
  private isRefusal(trial: Outcome): boolean {
    const isUsual = this.rights.some((run) => this.statusesOf(run) === this.statusesOf(trial));
    const lasting = (changes: RowChanges): Effect =>
      this.masks.effectOf(changes).filter(({ expires }) => !expires || (isUsual && !this.omitsExpiring));
    const survivors = sides.filter((side) => isSuccess(statusMeantBy(trial.answers[side])));
    const explains = ({ first, alone, answers }: SerialRun): boolean =>
      areSame(lasting(alone), lasting(trial.changes)) &&
      survivors.every(
        (side: Side) => (this.isDouble || side === first) && isSuccess(statusMeantBy(answers[first])),
      );
    if (survivors.length === 0 && lasting(trial.changes).length === 0) return true;
    return survivors.length === 1 && this.serial.some(explains);
  }

  private effectOf(outcome: Outcome): Effect {
    return this.masks.effectOf(observed(outcome)).filter(({ expires }) => !(expires && this.omitsExpiring));
  }

  /** All successes count as equal: 202 may only mean that the other request is still running. */
  private statusesOf({ answers }: Outcome): string {
    const statuses = sides
      .map((side) => statusMeantBy(answers[side]))
      .map((status) => (isSuccess(status) ? 200 : status));
    return `${this.isDouble ? statuses.sort() : statuses}`;
  }
}

function isError(status: number): boolean {
  return status === 0 || status >= 500;
}

function successesOf({ answers }: Outcome): number {
  return sides.filter((side) => isSuccess(statusMeantBy(answers[side]))).length;
}

function statusText({ answers }: Outcome): string {
  return sides.map((side) => answers[side].status || "nothing").join(" and ");
}

function observed({ changes, probed }: Outcome): RowChanges {
  return { ...changes, added: [...changes.added, ...probed] };
}

function differingTables(one: Effect, other: Effect): string[] {
  return [...new Set([...without(one, other), ...without(other, one)].map(({ table }) => table))].sort();
}

function nearestDifference(effect: Effect, expected: readonly Expected[]): string[] {
  const distance = (other: Effect): number => without(effect, other).length + without(other, effect).length;
  const [nearest] = [...expected].sort((a, b) => distance(a.effect) - distance(b.effect));
  return differingTables(effect, nearest?.effect ?? []);
}
