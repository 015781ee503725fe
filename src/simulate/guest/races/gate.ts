import type { Interceptor } from "../net/interceptor.ts";

/** The interceptor of a search. Each run gives it the rules that it needs. */
export class Gate implements Interceptor {
  rules: Partial<Interceptor> = {};

  readonly holdsWrite: Interceptor["holdsWrite"] = (...call) => this.rules.holdsWrite?.(...call) ?? false;
  readonly holdsRead: Interceptor["holdsRead"] = (...call) => this.rules.holdsRead?.(...call) ?? false;
  readonly holdsCommit: Interceptor["holdsCommit"] = (...call) => this.rules.holdsCommit?.(...call) ?? false;
}
