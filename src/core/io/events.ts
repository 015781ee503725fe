/** A labelled value of an event. */
export type EventValue = string | number | boolean;

/** Something that happened to an object of a service: a fence, an ensemble change, an expiry, a redelivery. */
export interface ObjectEvent {
  /** What the process did, in the third person and without values: `fences`, `changes the ensemble of`. */
  readonly action: string;
  /**
   * The objects that it concerns, each as kind and name: `ledger 7`, `znode /a`, `queue orders/2`. The first
   * completes the sentence that `action` begins.
   */
  readonly about: readonly string[];
  readonly values?: Readonly<Record<string, EventValue>>;
  /**
   * Marks a step of a hand-over that takes several requests, such as a recovery or a change of owner. The
   * simulator aims faults at the moment after it.
   */
  readonly isHandOver?: boolean;
}

/** The actions on which the simulator's models depend. Emit them with `satisfies`, and compare them with `hasAction`. */
export type ObservedAction =
  | "cannot delete the unused"
  | "has re-replicated a fragment of"
  | "recovers the abandoned"
  | "releases"
  | "releases the idle"
  | "starts"
  | "starts to read"
  | "starts to take over";

export function hasAction({ action }: ObjectEvent, ...actions: readonly ObservedAction[]): boolean {
  return actions.some((one) => one === action);
}

/** Receives a service's events. The port is optional, and no protocol depends on it. */
export interface Events {
  emit(event: ObjectEvent): void;
}
