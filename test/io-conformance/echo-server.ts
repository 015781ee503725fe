import type { AcceptedEvents, WireConnection } from "#core/io/wire";

/** Echoes each frame. It stops reading while the client does not read the responses. */
export class EchoConnection implements AcceptedEvents {
  readonly connection: WireConnection;
  readonly log: string[] = [];
  frames = 0;
  pauses = 0;
  private kept: Uint8Array | undefined;
  private hasEnded = false;

  constructor(connection: WireConnection) {
    this.connection = connection;
  }

  frame(frame: Uint8Array): void {
    this.frames += 1;
    if (this.connection.send(frame)) return;
    this.kept = frame;
    this.pauses += 1;
    this.connection.pause();
  }

  drained(): void {
    const { kept } = this;
    this.kept = undefined;
    if (kept !== undefined && !this.connection.send(kept)) this.kept = kept;
    else this.connection.resume();
  }

  word(word: string): void {
    this.connection.send(new TextEncoder().encode(`${word}: I am ok`));
    this.connection.close();
  }

  ended(): void {
    this.hasEnded = true;
    this.log.push("ended");
    this.connection.close();
  }

  closed(reason: string, why = ""): void {
    this.log.push(`closed ${reason}`, why);
  }

  get isDone(): boolean {
    return this.hasEnded || this.log.length > 0;
  }
}
