import type { Pass } from "./cache.ts";
import { digest } from "./contents.ts";
import type { Counts, Outcome, Step } from "./step.ts";
import { type Input, inputPath, type Tree } from "./tree.ts";

export type Decision =
  | { readonly type: "due"; readonly reason: string }
  | { readonly type: "passed"; readonly counts: Counts }
  | { readonly type: "unaffected" };

/**
 * Decides whether a step must run.
 * @param passes see `Cache.passes`.
 * @param base a commit that is trusted to pass the steps which have never run here.
 * @param isProved a change of such an input does not make the step due, unless it belongs to a mutant's checker.
 */
export function decide(
  step: Step,
  passes: readonly Pass[] | undefined,
  { tree, base }: { readonly tree: Tree; readonly base: Tree },
  isProved: (input: Input) => boolean = () => false,
): Decision {
  const checkerInputs = passes?.[0]?.detection?.checkerInputs ?? [];
  const dueIfAny = (inputs: readonly Input[]): Decision =>
    decisionFor(inputs.filter((input) => !isProved(input) || checkerInputs.includes(input)));
  if (passes === undefined) {
    if (step.triggers === undefined) return { type: "due", reason: "it has not run yet" };
    return dueIfAny(step.triggers.filter((input) => tree.fingerprint(input) !== base.fingerprint(input)));
  }
  const changed = (
    { fingerprints }: Pass,
    inputs = [...step.inputs, ...(Object.keys(fingerprints) as Input[])] as readonly Input[],
  ): Input[] => inputs.filter((input) => tree.fingerprint(input) !== fingerprints[input]);
  const context = contextDigest(step);
  const valid = passes.find((pass) => pass.context === context && changed(pass).length === 0);
  if (valid !== undefined)
    return { type: "passed", counts: { passed: valid.passed, failed: 0, skipped: valid.skipped } };
  const [last] = passes;
  if (last === undefined) return { type: "due", reason: "it failed last time" };
  if (step.isOnDemand) return dueIfAny(changed(last, [...(step.triggers ?? []), ...checkerInputs]));
  if (last.context !== context)
    return { type: "due", reason: "the version, Node.js, the installed packages or the settings changed" };
  return dueIfAny(changed(last));
}

export function newPass(
  step: Step,
  tree: Tree,
  { passed, skipped, detection }: Counts & Pick<Outcome, "detection">,
  observed: readonly Input[],
): Pass {
  const entries = [...step.inputs, ...observed].map((input) => [input, tree.fingerprint(input)]);
  return {
    passed,
    failed: 0,
    skipped,
    detection,
    context: contextDigest(step),
    fingerprints: Object.fromEntries(entries),
  };
}

function contextDigest({ action, context }: Step): string {
  return digest(JSON.stringify([action, context]));
}

function decisionFor(changed: readonly Input[]): Decision {
  const [first, ...others] = new Set(changed.map((input) => inputPath(input) || "the list of files"));
  if (first === undefined) return { type: "unaffected" };
  return { type: "due", reason: `${first}${others.length > 0 ? ` and ${others.length} more` : ""} changed` };
}
