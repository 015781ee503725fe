import type { Micros } from "../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { Checker, Report } from "../../../engine/checker.ts";
import type { ClusterModel } from "./model/cluster-model.ts";

/** A checker that reports violations under its own name. */
export abstract class PropertyChecker implements Checker {
  abstract readonly name: string;
  abstract readonly kinds: readonly TraceKind[];
  protected readonly report: Report;

  constructor(report: Report) {
    this.report = report;
  }

  abstract onEvent(event: TraceEvent, at: Micros): void;

  protected failSafety(message: string, explanation: string): void {
    this.report.fail({ checker: this.name, kind: "safety", message, explanation });
  }

  protected failLiveness(message: string, explanation: string): void {
    this.report.fail({ checker: this.name, kind: "liveness", message, explanation });
  }
}

/** One that reads the state of the members from the model, which must receive each event first. */
export abstract class ClusterChecker extends PropertyChecker {
  protected readonly model: ClusterModel;

  constructor(report: Report, model: ClusterModel) {
    super(report);
    this.model = model;
  }
}
