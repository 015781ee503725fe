import type { Micros } from "../../../core/base/units.ts";
import { signedFields } from "../../../core/broker/access/signatures.ts";
import { defaultCapacity } from "../../../core/broker/capacity.ts";
import { RemotingLinks } from "../../../core/broker/client/remoting-links.ts";
import { RouteCache } from "../../../core/broker/client/route-cache.ts";
import { defaultMessaging } from "../../../core/broker/messaging-settings.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { OutboundEvents, OutboundWire } from "../../../core/io/wire.ts";
import type { QueueContext } from "../../../core/queue/topic-leaders.ts";
import { type Dice, worldDice } from "../../engine/dice.ts";
import type { ClientHost } from "../../engine/scenario.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import { adminAccount, keyedChecksum, secretOf } from "../broker/accounts.ts";
import { namePort, servicePort } from "../broker/machines.ts";
import { readFrame } from "../broker/model/frames.ts";
import type { FixedSetup } from "../broker/setup.ts";

/** Brokers of the current version with their default settings. */
export const plainBrokers: FixedSetup = {
  speed: 1,
  capacity: defaultCapacity,
  messaging: defaultMessaging,
  legacy: undefined,
  createsGroups: true,
  keepsBacklogsFrom: 0,
  expiresUnfinished: false,
  backlogBytes: 0,
};

const keys = { accessKey: adminAccount, secretKey: secretOf(adminAccount) };

/** An application's process with the ports of a queue client. Unlike other simulated clients, it can stall and crash. */
export class QueueProcess {
  readonly host: ClientHost;
  readonly dice: Dice;
  readonly context: QueueContext;
  private readonly wires = new Set<OutboundWire>();
  /** The events that have arrived during a stall. Undefined while the process runs. */
  private deferred: (() => void)[] | undefined;
  private hasCrashed = false;
  /** Whether the next response that has jobs breaks its connection instead of arriving. */
  losesNextDelivery = false;

  constructor(world: ServiceWorld, isSigning: boolean) {
    const host = world.client();
    this.host = host;
    this.dice = worldDice(world, host.name);
    const clock: Clock = {
      monotonic: () => host.clock.monotonic(),
      wall: () => host.clock.wall(),
      soon: (fire) => {
        // A busy simulated process would otherwise run a chain of such turns before any input, unlike Node.js.
        if (host.process.blockedUntil > world.now()) clock.at(clock.monotonic() + 1, fire);
        else host.clock.soon(() => this.deliver(fire));
      },
      at: (deadline, fire) => {
        let isCancelled = false;
        const timer = host.clock.at(deadline, () => this.deliver(() => isCancelled || fire()));
        return {
          cancel: () => {
            isCancelled = true;
            timer.cancel();
          },
        };
      },
    };
    const links = new RemotingLinks({
      clock,
      wires: {
        connect: (address, protocol, events) => {
          const wire = host.wire.connect(address, protocol, this.gated(events));
          this.wires.add(wire);
          return wire;
        },
      },
      sign: isSigning ? (request) => signedFields(keyedChecksum, keys, request) : undefined,
    });
    const nameServers = (world.machines["names"] ?? []).map(({ address }) => servicePort(address, namePort));
    const routes = new RouteCache(clock, links, nameServers);
    this.context = { clock, links, routes, random: () => this.dice.below(2 ** 32) };
  }

  private gated(events: OutboundEvents): OutboundEvents {
    return {
      opened: () => this.deliver(() => events.opened()),
      progress: () => this.deliver(() => events.progress?.()),
      frame: (frame) =>
        this.deliver(() => {
          if (!this.losesNextDelivery || readFrame(frame)?.fields["receipts"] === undefined)
            return events.frame(frame);
          this.losesNextDelivery = false;
          events.closed("reset");
        }),
      drained: () => this.deliver(() => events.drained()),
      closed: (reason) => this.deliver(() => events.closed(reason)),
    };
  }

  private deliver(event: () => void): void {
    if (this.hasCrashed) return;
    if (this.deferred === undefined) event();
    else this.deferred.push(event);
  }

  /** Calls `act` in this process, unless it has crashed by then. */
  after(delay: Micros, act: () => void): void {
    const { clock } = this.context;
    clock.at(clock.monotonic() + delay, act);
  }

  stall(time: Micros): void {
    if (this.deferred !== undefined) return;
    const { clock, events } = this.host;
    const deferred: (() => void)[] = [];
    this.deferred = deferred;
    events.emit({ action: "stalls", about: [], values: { time } });
    clock.at(clock.monotonic() + time, () => {
      this.deferred = undefined;
      for (const event of deferred) this.deliver(event);
    });
  }

  crash(): void {
    this.hasCrashed = true;
    this.host.events.emit({ action: "crashes", about: [], values: {} });
    for (const wire of this.wires) wire.close();
  }
}
