/** `structuredClone`, and message ports within one process. */
import type { Micros } from "../../../core/base/units.ts";
import { type Binding, realBinding } from "../internals.ts";
import type { GuestProcess } from "../process/guest-process.ts";

type Messaging = `messaging_${"transfer" | "deserialize"}_symbol`;

const real = realBinding<{ structuredClone(...args: unknown[]): unknown }>("messaging");
const symbols =
  realBinding<Record<Messaging | "oninit" | "handle_onclose" | "no_message_symbol", symbol>>("symbols");
const deliveryDelay: Micros = 20;
const portClassName = "MessagePort";
const closed = Symbol("closed");

/** One end of a channel. A transfer moves it to another port. */
interface End {
  /** The ends of the channel, including this one. */
  readonly channel: Set<End>;
  readonly isBroadcast: boolean;
  readonly queue: ([data: unknown, ports: unknown[]] | typeof closed)[];
  port?: object;
  isStarted?: boolean;
  hasRef?: boolean;
}

export function messagingBinding(guest: GuestProcess, exceptions: Binding): Binding {
  const { realm } = guest;
  const DOMException = exceptions["DOMException"] as new (message: string, name: string) => Error;
  const clone = (...args: unknown[]): unknown => {
    try {
      return realm.adopt(real.structuredClone(...args));
    } catch (error) {
      throw error instanceof globalThis.DOMException
        ? new DOMException(error.message, error.name)
        : realm.adopt(error);
    }
  };
  const ports = new Ports(guest, clone);
  return {
    ...exceptions,
    ...ports.binding(),
    structuredClone: realm.own(clone),
    setDeserializerCreateObjectFunction: (create: (name: string) => object) => {
      guest.callbacks.createCloned = (name) => (name === portClassName ? ports.create() : create(name));
    },
    exposeLazyDOMExceptionProperty: () =>
      Object.defineProperty(realm.global, "DOMException", {
        value: DOMException,
        writable: true,
        configurable: true,
      }),
  };
}

class Ports {
  readonly #guest: GuestProcess;
  readonly #clone: (...args: unknown[]) => unknown;
  readonly #ends = new WeakMap<object, End>();
  readonly #broadcasts = new Map<string, Set<End>>();
  readonly #inTransfer = new Map<number, End>();
  readonly #MessagePort: () => never;
  #transfers = 0;

  constructor(guest: GuestProcess, clone: (...args: unknown[]) => unknown) {
    this.#guest = guest;
    this.#clone = clone;
    this.#MessagePort = function MessagePort() {
      throw new guest.realm.global.TypeError("Illegal constructor");
    };
  }

  binding(): Binding {
    const onEnd =
      <Args extends unknown[]>(act: (end: End, ...args: Args) => unknown) =>
      (port: object, ...args: Args): unknown => {
        const end = this.#ends.get(port);
        return end && act(end, ...args);
      };
    const methods: Record<string | symbol, (port: object, ...args: never[]) => unknown> = {
      drain: () => undefined,
      postMessage: onEnd((end, data: unknown, options: unknown) => this.#post(end, data, options)),
      start: onEnd((end) => this.#start(end)),
      close: onEnd((end) => this.#close(end)),
      ref: onEnd((end) => this.#setRef(end, true)),
      unref: onEnd((end) => this.#setRef(end, false)),
      hasRef: onEnd((end) => end.hasRef === true),
      [symbols.messaging_transfer_symbol]: onEnd((end) => {
        this.#detach(end);
        this.#inTransfer.set(++this.#transfers, end);
        return { data: this.#transfers, deserializeInfo: portClassName };
      }),
      [symbols.messaging_deserialize_symbol]: (port, transfer: number) => {
        this.#attach(port, this.#inTransfer.get(transfer) as End);
        this.#inTransfer.delete(transfer);
      },
    };
    for (const key of Reflect.ownKeys(methods)) {
      this.#MessagePort.prototype[key] = this.#guest.realm.own(function (this: object, ...args: never[]) {
        return methods[key]?.(this, ...args);
      });
    }
    const open = (channel: Set<End>, isBroadcast: boolean): object =>
      this.#attach(this.create(), { channel, isBroadcast, queue: [] });
    const receive = onEnd(({ queue }) => (Array.isArray(queue[0]) ? queue.shift() : undefined));
    return {
      MessagePort: this.#MessagePort,
      MessageChannel: class MessageChannel {
        readonly #channel = new Set<End>();
        port1 = open(this.#channel, false);
        port2 = open(this.#channel, false);
      },
      broadcastChannel: (name: string) => {
        const channel = this.#broadcasts.getOrInsertComputed(name, () => new Set());
        return open(channel, true);
      },
      stopMessagePort: onEnd((end) => Object.assign(end, { isStarted: false })),
      receiveMessageOnPort: (port: object) =>
        ((receive(port) ?? [symbols.no_message_symbol]) as unknown[])[0],
    };
  }

  create(): object {
    type Transfers = {
      markTransferMode(object: object, isCloneable: boolean, isTransferable: boolean): void;
    };
    const port = Object.create(this.#MessagePort.prototype);
    this.#guest.builtin<Transfers>("internal/worker/js_transferable").markTransferMode(port, false, true);
    port[symbols.oninit]();
    return port;
  }

  #attach(port: object, end: End): object {
    end.port = port;
    end.channel.add(end);
    this.#ends.set(port, end);
    return port;
  }

  #detach(end: End): void {
    const port = end.port as Record<symbol, () => void>;
    this.#setRef(end, false);
    this.#ends.delete(port);
    end.isStarted = false;
    this.#guest.later(deliveryDelay, () => port[symbols.handle_onclose]?.());
  }

  #setRef(end: End, hasRef: boolean): void {
    if (hasRef && !end.hasRef) this.#guest.ref();
    if (!hasRef && end.hasRef) this.#guest.unref();
    end.hasRef = hasRef;
  }

  #post(from: End, data: unknown, options: unknown): boolean {
    const transfer = [...(Symbol.iterator in Object(options) ? options : (Object(options).transfer ?? []))];
    const message = [data, transfer.filter((item) => item instanceof this.#MessagePort)];
    for (const end of from.channel)
      if (end !== from) this.#enqueue(end, this.#clone(message, { transfer }) as End["queue"][number]);
    return true;
  }

  #start(end: End): void {
    if (!end.isStarted) for (const _ of end.queue) this.#deliverLater(end);
    end.isStarted = true;
  }

  #close(end: End): void {
    if (!end.channel.delete(end)) return;
    this.#detach(end);
    if (!end.isBroadcast) for (const other of end.channel) this.#enqueue(other, closed);
  }

  #enqueue(end: End, message: End["queue"][number]): void {
    end.queue.push(message);
    this.#deliverLater(end);
  }

  #deliverLater(end: End): void {
    this.#guest.later(deliveryDelay, () => {
      const [message] = end.queue;
      if (message === closed) return this.#close(end);
      if (message === undefined || !end.isStarted) return;
      end.queue.shift();
      const port = end.port as object;
      Reflect.set(port, Symbol.for("nodejs.internal.kCurrentlyReceivingPorts"), message[1]);
      Reflect.get(port, Symbol.for("nodejs.internal.kHybridDispatch")).call(port, message[0], "message");
    });
  }
}
