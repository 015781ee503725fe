import type { Micros } from "../../../core/base/units.ts";
import type { Guest } from "../guest.ts";
import type { Binding } from "../internals.ts";
import { copyOf } from "./parts.ts";

interface Compressor {
  init(...args: unknown[]): unknown;
  writeSync(...args: unknown[]): void;
  close(): void;
  onerror?: (...args: unknown[]) => void;
}

const delay: Micros = 50;

/** The real compressors, which work in a later turn instead of on the thread pool. */
export function zlibBinding(guest: Guest): Binding {
  const binding = copyOf("zlib");
  for (const [name, value] of Object.entries(binding)) {
    if (typeof value === "function" && "writeSync" in (value.prototype ?? {}))
      binding[name] = onEventLoop(guest, value as new () => Compressor);
  }
  return binding;
}

function onEventLoop(guest: Guest, Real: new () => Compressor): unknown {
  return class extends Real {
    #onWritten: (() => void) | undefined;
    #isClosed = false;

    override init(...args: unknown[]): unknown {
      this.#onWritten = args.find((arg) => typeof arg === "function") as () => void;
      return super.init(...args);
    }

    write(...args: unknown[]): void {
      guest.later(delay, () => {
        // Writing to a closed native stream would abort the whole process.
        if (this.#isClosed || this.#succeeds(args)) this.#onWritten?.call(this);
      });
    }

    override close(): void {
      this.#isClosed = true;
      super.close();
    }

    /** An error is reported instead of the completion, not in addition to it. */
    #succeeds(args: unknown[]): boolean {
      const { onerror } = this;
      let error: unknown[] | undefined;
      this.onerror = (...details) => {
        error = details;
      };
      this.writeSync(...args);
      Object.assign(this, { onerror });
      if (error !== undefined) onerror?.apply(this, error);
      return error === undefined;
    }
  };
}
