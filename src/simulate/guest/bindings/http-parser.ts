import { type Micros, millisecond } from "../../../core/base/units.ts";
import { type Binding, realBinding } from "../internals.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { copyOf } from "./parts.ts";

interface Parser {
  initialize(...args: unknown[]): void;
  close(): void;
  incoming?: { readonly complete: boolean } | null;
}

interface TimedParser extends Parser {
  readonly number: number;
  /** When the present request began. */
  readonly begunAt: Micros;
}

interface List {
  all(): TimedParser[];
  idle(): TimedParser[];
  active(): TimedParser[];
}

const real = realBinding<{
  HTTPParser: (new () => Parser) & { kOnMessageBegin: number };
  ConnectionsList: new () => List;
  methods: string[];
}>("http_parser");
const { kOnMessageBegin } = real.HTTPParser;

/** The real HTTP/1 parser. Its list of connections would time requests, and sort them, by the real clock. */
export function httpParserBinding(guest: GuestProcess): Binding {
  let parsers = 0;

  class HTTPParser extends real.HTTPParser implements TimedParser {
    readonly number = ++parsers;
    begunAt: Micros = 0;
    readonly #begin = (): void => {
      this.begunAt = guest.micros();
    };

    constructor() {
      super();
      guest.natives.set(this, () => this.close());
    }

    override initialize(...args: unknown[]): void {
      this.#begin();
      (this as Record<number, unknown>)[kOnMessageBegin] = this.#begin;
      // The parser would take its default limit from the real process.
      args[2] ||= guest.options.get("--max-http-header-size") ?? 0;
      super.initialize(...args);
    }

    override close(): void {
      if (guest.natives.delete(this)) super.close();
    }
  }

  const oldestFirst = (list: TimedParser[]): TimedParser[] =>
    list.sort((a, b) => a.begunAt - b.begunAt || a.number - b.number);

  class ConnectionsList extends real.ConnectionsList {
    override all(): TimedParser[] {
      return oldestFirst(super.all());
    }

    override idle(): TimedParser[] {
      return oldestFirst(super.idle());
    }

    /** A timeout of 0 is disabled. */
    expired(headersTimeoutMs: number, requestTimeoutMs: number): TimedParser[] {
      return oldestFirst(this.active()).filter(({ incoming, begunAt }) => {
        const exceeds = (timeoutMs: number): boolean =>
          timeoutMs > 0 && guest.micros() - begunAt > timeoutMs * millisecond;
        return exceeds(requestTimeoutMs) || (incoming?.complete !== false && exceeds(headersTimeoutMs));
      });
    }
  }

  return {
    ...copyOf("http_parser"),
    methods: guest.realm.Array.from(real.methods),
    HTTPParser,
    ConnectionsList,
  };
}
