/** Replaces the values that the recorded service generated with those that the simulated one has generated. */
import type { Exchange } from "./exchange.ts";
import { entityOf, isDistinctive, isIdName, isVersionName, nounsOf } from "./names.ts";
import type { ValuePair } from "./reply-values.ts";
import type { RequestSlot } from "./request-values.ts";

export class CarryOver {
  /** By recorded value, the most trusted last. Unchanged values count too: user 1 may stay 1 while order 1 is 7. */
  readonly #pairs = new Map<string, ValuePair[]>();
  /** The distinctive values that have changed. */
  readonly #changed = new Map<string, string>();
  /** What the client sent before any response held it. It was typed, or belongs to a fixture. */
  readonly #given = new Set<string>();
  /** The kinds of item that the recording names. */
  readonly #entities: Set<string>;

  constructor(exchanges: readonly Exchange[]) {
    const nouns = exchanges.flatMap(({ target }) => nounsOf(target));
    this.#entities = new Set(nouns.map((owner) => entityOf({ name: "id", owner })));
  }

  learn(pairs: readonly ValuePair[]): void {
    for (const pair of pairs) {
      const { recorded, name, isListed } = pair;
      if (!(isDistinctive(recorded) || isIdName(name)) || this.#given.has(givenKey(recorded, pair))) continue;
      const known = this.#pairs.get(recorded) ?? [];
      if (isListed) known.unshift(pair);
      else known.push(pair);
      this.#pairs.set(recorded, known);
      if (isIdName(name)) this.#entities.add(entityOf(pair));
      const { live } = known.at(-1) ?? pair;
      if (live === recorded) this.#changed.delete(recorded);
      else if (isDistinctive(recorded)) this.#changed.set(recorded, live);
    }
  }

  /** Whether a response has held this recorded value. */
  knows(value: string): boolean {
    return this.#pairs.has(value);
  }

  /** @returns the value to send in place of a recorded one. */
  translate(value: string, slot: RequestSlot): string {
    const pair = this.#pairFor(value, slot);
    if (pair !== undefined) return pair.live;
    this.#given.add(givenKey(value, slot));
    const found = [...this.#changed.keys()].filter((recorded) => value.includes(recorded));
    if (found.length === 0) return value;
    const choices = found.sort((a, b) => b.length - a.length).map(RegExp.escape);
    const pattern = new RegExp(`(?<![A-Za-z\\d])(?:${choices.join("|")})(?![A-Za-z\\d])`, "g");
    return value.replace(pattern, (recorded) => this.#changed.get(recorded) ?? recorded);
  }

  /** A short value such as 3 means nothing in itself, so the names around it must agree. */
  #pairFor(value: string, slot: RequestSlot): ValuePair | undefined {
    const known = this.#pairs.get(value) ?? [];
    if (isDistinctive(value)) return known.at(-1);
    if (known.length === 0 || slot.name === "") return undefined;
    const entity = entityOf(slot);
    const pairs = known.filter(({ name }) => isVersionName(name) === isVersionName(slot.name));
    const named = pairs.findLast((pair) => entityOf(pair) === entity);
    if (named !== undefined || !isIdName(slot.name) || this.#given.has(givenKey(value, slot))) return named;
    // The names may still mean one item: `assigneeId` after POST /users, or /orders/3 after POST /checkout.
    const isRole = slot.isInPath !== true && (!this.#entities.has(entity) || /^_?id$/i.test(slot.name));
    const others = pairs.filter(
      ({ name, owner }) => isRole || (/^_?id$/i.test(name) && !owner.endsWith("s")),
    );
    return new Set(others.map(({ live }) => live)).size === 1 ? others[0] : undefined;
  }
}

function givenKey(value: string, slot: RequestSlot): string {
  return isDistinctive(value) ? value : `${entityOf(slot)} ${isVersionName(slot.name)} ${value}`;
}
