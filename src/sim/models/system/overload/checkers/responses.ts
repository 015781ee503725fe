import { inject, observe } from "../../../../engine/hook.ts";
import type { MachinePorts } from "../../../../engine/scenario.ts";

interface Balance {
  readonly name: string;
  readonly isAlive: () => boolean;
  /** Requests received, less responses sent. */
  owed: number;
}

interface Accepted {
  send(frame: Uint8Array): boolean;
  close(): void;
}

/** Counts the requests and responses on each connection that a server accepts from a client. */
export class Responses {
  private readonly open = new Set<Balance>();

  /** Call it before the process listens. */
  watch({ wire, network, process }: MachinePorts): void {
    const { life } = process;
    const isAlive = (): boolean => process.life === life;
    inject(wire, "listen", "responses", (listen, options, accept, done) =>
      listen(
        options,
        (connection) => {
          const balance = { name: `${options.protocol.name} connection of ${process.id}`, isAlive, owed: 0 };
          return this.follow(balance, connection, () => accept(connection));
        },
        done,
      ),
    );
    inject(network, "listen", "responses", (listen, address, accept, done) =>
      listen(
        address,
        (connection, service) => {
          if (service !== "client") return accept(connection, service);
          const balance = { name: `client connection of ${process.id}`, isAlive, owed: 0 };
          return this.follow(balance, connection, () => accept(connection, service));
        },
        done,
      ),
    );
  }

  private follow<
    Events extends { frame(frame: Uint8Array): void; closed(reason: "closed"): void } | undefined,
  >(balance: Balance, connection: Accepted, accept: () => Events): Events {
    observe(connection, "send", (call) =>
      call.ended((_, isSent) => {
        if (isSent) balance.owed -= 1;
      }),
    );
    observe(connection, "close", () => this.open.delete(balance));
    this.open.add(balance);
    const events = accept();
    const handlers: { frame(frame: Uint8Array): void; closed(reason: "closed"): void } | undefined = events;
    if (handlers === undefined) this.open.delete(balance);
    else {
      observe(handlers, "frame", () => {
        balance.owed += 1;
      });
      observe(handlers, "closed", () => this.open.delete(balance));
    }
    return events;
  }

  /** @returns a function that describes a connection that has owed a response at each of its calls so far. */
  owing(): () => string | undefined {
    let suspects = [...this.open];
    return () => {
      suspects = suspects.filter(
        (balance) => balance.owed > 0 && this.open.has(balance) && balance.isAlive(),
      );
      return suspects[0] && `an open ${suspects[0].name} has ${suspects[0].owed} requests without a response`;
    };
  }
}
