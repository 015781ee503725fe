import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Address } from "../../../../core/io/network.ts";
import type { OutboundWire } from "../../../../core/io/wire.ts";
import { Dice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import { padded, type Request } from "../model/requests.ts";
import { firstFrameBytesMax } from "../monitor/connection-monitor.ts";
import { statusWords } from "../monitor/status.ts";
import {
  type ClientWorld,
  type Credentials,
  clientProtocol,
  connectFrame,
  noSession,
  SessionLink,
} from "./link.ts";

/**
 * Opens short connections: four-letter words, connect requests that must be refused, and frames at the protocol's
 * limits. Frames beyond those limits come from a second address, the only one that a server may drop for them.
 */
export class MetadataProber {
  private readonly world: ClientWorld;
  private readonly host: ClientHost;
  private readonly oversizedHost: ClientHost;
  private readonly dice: Dice;
  private isEnding = false;

  constructor(world: ClientWorld, host: ClientHost, oversizedHost: ClientHost) {
    this.world = world;
    this.host = host;
    this.oversizedHost = oversizedHost;
    this.dice = new Dice((key) => host.random.draw("probe", key));
  }

  start(): void {
    if (this.isEnding) return;
    this.probe();
    this.after(this.dice.below(300 * millisecond), () => this.start());
  }

  end(): void {
    this.isEnding = true;
  }

  askStatus(address: Address): void {
    this.after(0, () => this.dial(second, (wire) => wire.sendWord("srvr"), address));
  }

  private after(span: Micros, run: () => void): void {
    const { clock } = this.host;
    clock.at(clock.monotonic() + span, run);
  }

  private probe(): void {
    const { dice, host, oversizedHost } = this;
    const frameBytesMax = this.world.requestBytesMax;
    const { sessions, zxid } = this.world.history.latest;
    const [id, known] = dice.pick([...sessions]) ?? [1n, undefined];
    const password = known?.password ?? new Uint8Array(16);
    const frame = (session: Credentials, lastZxid = 0): Uint8Array =>
      connectFrame(session, { lastZxid, timeoutMs: 0, hasReadOnlyFlag: dice.oneIn(2) });
    const wrongPassword = (): Uint8Array | null => {
      const wrong = dice.below(16);
      const flipped = password.map((byte, at) => (at === wrong ? byte ^ 1 : byte));
      return dice.pick([flipped, flipped, password.subarray(0, wrong), padded(password, 17), null]);
    };
    const large = (paddedTo: number): Request => ({ op: "exists", path: "/", watch: false, paddedTo });
    dice.weighted([
      [50, () => this.dial(second, (wire) => wire.sendWord(dice.pick([...statusWords, "mntr", "mntr"])))],
      [8, () => this.connect(host, frame({ id, password: wrongPassword() }))],
      [2, () => this.connect(host, frame({ id: id ^ (1n << 55n), password }))],
      [4, () => this.connect(host, frame(noSession, zxid + dice.pick([1, 2, 1_000, 2 ** 32])))],
      [2, () => this.connect(host, frame(noSession).subarray(0, dice.below(44)))],
      [2, () => this.connect(host, padded(frame(noSession), firstFrameBytesMax))],
      [1, () => this.connect(oversizedHost, padded(frame(noSession), firstFrameBytesMax + 1))],
      [1, () => this.connect(host, frame(noSession), large(dice.oneIn(3) ? frameBytesMax : 70_000))],
      [
        1,
        () =>
          dice.oneIn(3) ? this.connect(oversizedHost, frame(noSession), large(frameBytesMax + 1)) : undefined,
      ],
      [2, () => this.dial(4 * second, () => undefined)],
      [2, () => this.crowd()],
    ]);
  }

  /** Opens more connections to one server than its limits may allow. */
  private crowd(): void {
    const address = this.dice.pick(this.world.servers);
    for (let n = 0; n < 7; n++) this.dial(200 * millisecond, () => undefined, address);
  }

  private dial(
    span: Micros,
    opened: (wire: OutboundWire) => void,
    address = this.dice.pick(this.world.servers),
  ): void {
    const ignore = (): void => undefined;
    const events = { opened: () => opened(wire), frame: ignore, drained: ignore, closed: ignore };
    const wire: OutboundWire = this.host.wire.connect(address, clientProtocol, events);
    this.after(span, () => wire.close());
  }

  private connect(host: ClientHost, frame: Uint8Array, request: Request = { op: "closeSession" }): void {
    const address = this.dice.pick(this.world.servers);
    const link: SessionLink = new SessionLink(
      this.world,
      host,
      { address, frame },
      {
        connected: (session) => session && link.send(request),
        responded: ({ op }) => op !== "closeSession" && link.send({ op: "closeSession" }),
        closed: () => undefined,
      },
    );
    this.after(second, () => link.wire.close());
  }
}
