/** A bounded cache of results, including thrown errors. When it is full, it drops the oldest entry. */
export class Memo<Value> {
  readonly #entries = new Map<string, { readonly value: Value } | { readonly error: unknown }>();
  readonly #entriesMax: number;

  constructor(entriesMax: number) {
    this.#entriesMax = entriesMax;
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  get(key: string, compute: () => Value): Value {
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      try {
        entry = { value: compute() };
      } catch (error) {
        // A stack overflow depends on the caller, not on the key.
        if (error instanceof RangeError) throw error;
        entry = { error };
      }
      if (this.#entries.size >= this.#entriesMax)
        this.#entries.delete(this.#entries.keys().next().value ?? "");
      this.#entries.set(key, entry);
    }
    if ("error" in entry) throw entry.error;
    return entry.value;
  }
}
