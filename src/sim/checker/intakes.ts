import type { Micros } from "../../core/base/units.ts";
import type { Intake, TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { Checker } from "./checker.ts";
import type { ClusterModel, Member } from "./cluster-model.ts";
import { forgetNode } from "./cluster-model.ts";
import type { Troubles } from "./troubles.ts";

/** The write mode that a member last reported, and since when. */
export interface Said {
  readonly intake: Intake;
  readonly since: Micros;
}

/** What the write-mode checkers need besides the model. */
export interface Watched {
  readonly intakes: Intakes;
  readonly troubles: Troubles;
}

/** Tracks which members report that they accept client appends. It checks nothing. */
export class Intakes implements Checker {
  readonly name = "intakes";
  readonly kinds: readonly TraceKind[] = ["intake", "recovered", "fault"];
  private readonly model: ClusterModel;
  private readonly said = new Map<Member, Said>();

  constructor(model: ClusterModel) {
    this.model = model;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "intake") this.said.set(this.model.of(event), { intake: event.intake, since: at });
    else if (event.kind === "recovered") this.said.set(this.model.of(event), { intake: "open", since: at });
    else if (event.kind === "fault" && event.fault === "crash") {
      // After a crash, the write mode is unknown until the node has recovered.
      forgetNode(this.said, event.node);
    }
  }

  /** Undefined while the member's log is not open. */
  of(member: Member): Said | undefined {
    return this.said.get(member);
  }

  /** Whether the member is a full member and would accept client appends as leader. */
  isWritable(member: Member): boolean {
    return member.standing === "member" && this.of(member)?.intake === "open";
  }
}
