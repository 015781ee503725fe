import type { Micros } from "../../../../../core/base/units.ts";
import type { Intake, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Checker } from "../../../../engine/checker.ts";
import { type ClusterModel, forgetNode, type Member } from "./cluster-model.ts";

/** The write mode that a member last reported, and since when. */
export interface ReportedMode {
  readonly intake: Intake;
  readonly since: Micros;
}

/** What the write-mode checkers need besides the model. */
export interface Watched {
  readonly intakes: WriteModes;
  readonly troubles: ActiveFaults;
}

/** Tracks which members report that they accept client appends. It checks nothing. */
export class WriteModes implements Checker {
  readonly name = "intakes";
  readonly kinds: readonly TraceKind[] = ["intake", "recovered", "fault"];
  private readonly model: ClusterModel;
  private readonly reported = new Map<Member, ReportedMode>();

  constructor(model: ClusterModel) {
    this.model = model;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "intake") this.reported.set(this.model.of(event), { intake: event.intake, since: at });
    else if (event.kind === "recovered")
      this.reported.set(this.model.of(event), { intake: "open", since: at });
    else if (event.kind === "fault" && event.fault === "crash") {
      // After a crash, the write mode is unknown until the node has recovered.
      forgetNode(this.reported, event.node);
    }
  }

  /** Undefined while the member's log is not open. */
  of(member: Member): ReportedMode | undefined {
    return this.reported.get(member);
  }

  /** Whether the member is a full member and would accept client appends as leader. */
  isWritable(member: Member): boolean {
    return member.state === "member" && this.of(member)?.intake === "open";
  }
}
